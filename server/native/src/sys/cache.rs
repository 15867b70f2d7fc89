//! Hints for the CPU cache.
#![allow(unsafe_code)]

use std::{mem, ptr};

const CACHE_LINE_LEN: usize = 64;

/// Starts loading the first `lines` cache lines of a value into the CPU cache.
pub fn prefetch<T: ?Sized>(value: &T, lines: usize) {
    for line in 0..lines {
        let offset = mem::size_of_val(value).min(line * CACHE_LINE_LEN);
        let _address = ptr::from_ref(value).cast::<i8>().wrapping_add(offset);
        #[cfg(target_arch = "x86_64")]
        // SAFETY: the instruction is only a hint, and never faults.
        unsafe {
            std::arch::x86_64::_mm_prefetch(_address, std::arch::x86_64::_MM_HINT_T0)
        };
        #[cfg(target_arch = "aarch64")]
        // SAFETY: as above.
        unsafe {
            std::arch::asm!("prfm pldl1keep, [{}]", in(reg) _address, options(nostack, readonly))
        };
    }
}
