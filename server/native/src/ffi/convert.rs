//! Conversion of zones compiled in Python to native tables. See docs/development/compiled-zone.md.

use std::collections::HashMap;
use std::rc::Rc;
use std::thread;

use pyo3::exceptions::PyValueError;
use pyo3::intern;
use pyo3::prelude::*;
use pyo3::types::{PyBytes, PyDict, PyTuple};

use crate::name::Name;
use crate::table::entry::{begin_entry, end_entry, put_answer, put_computed, put_node, AnswerParts, OwnedAnswer, Trim};
use crate::table::nodes::{Change, Nodes};

/// A name and its new node and answers, or `None` to delete the name.
pub type Edit<'py> = (Bound<'py, PyBytes>, Option<(Bound<'py, PyAny>, Vec<(u16, Bound<'py, PyAny>)>)>);

/// A Python node and its answers by QTYPE.
type NodeContent<'a, 'py> = (&'a Bound<'py, PyAny>, Vec<(u16, &'a Bound<'py, PyAny>)>);

/// Number of names converted between releases of the GIL.
const YIELD_INTERVAL: usize = 500;
/// Placeholder QTYPE for default answers.
const NO_TYPE: u16 = 0;

/// A converter that caches shared answers by object identity.
pub struct Converter {
    computed: Py<PyAny>,
    cached: HashMap<usize, Rc<OwnedAnswer>>,
}

impl Converter {
    /// Creates a converter. `computed` is the sentinel for answers that are built at query time.
    pub fn new(computed: Py<PyAny>) -> Self {
        Converter { computed, cached: HashMap::new() }
    }

    /// Converts a whole zone from the pages of its answer and node maps.
    pub fn nodes(&mut self, answers: &[Bound<'_, PyDict>], nodes: &[Bound<'_, PyDict>]) -> PyResult<Nodes> {
        let Some(py) = nodes.first().map(Bound::py) else { return Ok(Nodes::empty(0)) };
        let names = nodes.iter().map(|page| page.len()).sum();
        let mut items = Vec::with_capacity(names);
        for (key, value) in answers.iter().flatten() {
            items.push((key.downcast_into::<PyBytes>()?, value));
        }
        let mut by_name: HashMap<&[u8], Vec<(u16, &Bound<'_, PyAny>)>> = HashMap::with_capacity(names);
        for (key, answer) in &items {
            let Some((name, [high, low])) = key.as_bytes().split_last_chunk::<2>() else {
                return Err(PyValueError::new_err("answer key must end in a two-byte QTYPE"));
            };
            by_name.entry(name).or_default().push((u16::from_be_bytes([*high, *low]), answer));
        }
        let mut changes = Vec::with_capacity(names);
        for (index, (name, node)) in nodes.iter().flatten().enumerate() {
            if index % YIELD_INTERVAL == 0 {
                py.detach(thread::yield_now);
            }
            let name = name.downcast_into::<PyBytes>()?;
            let answers = by_name.remove(name.as_bytes()).unwrap_or_default();
            changes.push(self.change(name.as_bytes(), Some((&node, answers)))?);
        }
        let mut map = Nodes::empty(names);
        py.detach(|| map.apply(changes));
        Ok(map)
    }

    /// Returns a copy of `base` with the edits applied.
    pub fn edit(&mut self, base: &Nodes, edits: &[Edit<'_>]) -> PyResult<Nodes> {
        let mut map = base.clone();
        let mut changes = Vec::with_capacity(edits.len());
        for (name, content) in edits {
            let content = content.as_ref().map(|(node, answers)| {
                (node, answers.iter().map(|(qtype, answer)| (*qtype, answer)).collect::<Vec<_>>())
            });
            changes.push(self.change(name.as_bytes(), content)?);
        }
        map.apply(changes);
        Ok(map)
    }

    fn change(&mut self, name: &[u8], content: Option<NodeContent<'_, '_>>) -> PyResult<Change> {
        let hash = hash_of(name)?;
        let Some((node, answers)) = content else { return Ok(Change { hash, name: name.into(), entry: None }) };
        let py = node.py();
        let mut entry = Vec::new();
        let start = begin_entry(&mut entry, name);
        let below = node.getattr(intern!(py, "below"))?;
        let wildcard = below.getattr(intern!(py, "wildcard"))?;
        let wildcard = wildcard.downcast::<PyBytes>()?.as_bytes();
        let default = self.cached(&node.getattr(intern!(py, "default"))?)?;
        let covering = self.cached(&below.getattr(intern!(py, "default"))?)?;
        let wildcard_hash = if wildcard.is_empty() { 0 } else { hash_of(wildcard)? };
        put_node(&mut entry, start, |bytes| default.put(bytes), |bytes| covering.put(bytes), wildcard, wildcard_hash);
        for (qtype, answer) in answers {
            self.put(&mut entry, qtype, answer)?;
        }
        end_entry(&mut entry, start);
        Ok(Change { hash, name: name.into(), entry: Some(entry) })
    }

    fn cached(&mut self, value: &Bound<'_, PyAny>) -> PyResult<Rc<OwnedAnswer>> {
        let identity = value.as_ptr() as usize;
        if let Some(answer) = self.cached.get(&identity) {
            return Ok(Rc::clone(answer));
        }
        let answer = Rc::new(self.answer(value)?);
        self.cached.insert(identity, Rc::clone(&answer));
        Ok(answer)
    }

    /// Converts an answer that is not tied to a QTYPE.
    pub fn answer(&self, value: &Bound<'_, PyAny>) -> PyResult<OwnedAnswer> {
        let mut result = Ok(());
        let stored = OwnedAnswer::new(|bytes| result = self.put(bytes, NO_TYPE, value));
        result.map(|()| stored)
    }

    fn put(&self, bytes: &mut Vec<u8>, qtype: u16, value: &Bound<'_, PyAny>) -> PyResult<()> {
        let py = value.py();
        if value.is(&self.computed) {
            put_computed(bytes, qtype);
            return Ok(());
        }
        let body = value.getattr(intern!(py, "body"))?.downcast_into::<PyBytes>()?;
        let (flags, counts) = parse_header(&value.getattr(intern!(py, "headers"))?)?;
        let mask = value.getattr(intern!(py, "relocation_mask"))?;
        let relocations = if mask.is_truthy()? { relocations(&mask, body.as_bytes().len())? } else { Vec::new() };
        let trims = value.getattr(intern!(py, "trims"))?.downcast_into::<PyTuple>()?;
        let trims = trims.iter().map(|item| trim(&item)).collect::<PyResult<Vec<_>>>()?;
        let soa = value.getattr(intern!(py, "soa"))?.is_truthy()?;
        put_answer(
            bytes,
            qtype,
            &AnswerParts { flags, counts, soa, body: body.as_bytes(), relocations: &relocations, trims: &trims },
        );
        Ok(())
    }
}

/// Hashes a wire-format name case-insensitively.
pub fn hash_of(name: &[u8]) -> PyResult<u64> {
    let mut read = Name::new();
    match read.read(name) {
        Some(length) if length == name.len() => Ok(read.hash(0)),
        _ => Err(PyValueError::new_err("name is not in wire format")),
    }
}

fn trim(value: &Bound<'_, PyAny>) -> PyResult<Trim> {
    let py = value.py();
    let (_, counts) = parse_header(&value.getattr(intern!(py, "headers"))?)?;
    Ok(Trim { size: value.getattr(intern!(py, "size"))?.extract()?, counts })
}

/// Returns the flags and section counts of the first header variant (no RD, no OPT).
fn parse_header(headers: &Bound<'_, PyAny>) -> PyResult<(u16, [u16; 3])> {
    let first = headers.get_item(0)?.downcast_into::<PyBytes>()?;
    let bytes: &[u8; 10] =
        first.as_bytes().try_into().map_err(|_| PyValueError::new_err("answer header must be 10 bytes long"))?;
    let field = |pos: usize| u16::from_be_bytes([bytes[pos], bytes[pos + 1]]);
    Ok((field(0) & 0x7FFF, [field(4), field(6), field(8)]))
}

/// Decodes a relocation mask: an integer as wide as the body, with 1 in the low byte of each pointer.
fn relocations(mask: &Bound<'_, PyAny>, length: usize) -> PyResult<Vec<u16>> {
    let py = mask.py();
    let bytes = mask.call_method1(intern!(py, "to_bytes"), (length, intern!(py, "big")))?.downcast_into::<PyBytes>()?;
    Ok(mask_offsets(bytes.as_bytes()))
}

/// Returns the offset of each marked pointer. Subtracts before narrowing, since a low byte can be at 65536.
fn mask_offsets(bytes: &[u8]) -> Vec<u16> {
    let ends = bytes.iter().enumerate().skip(1).filter(|(_, byte)| **byte == 1);
    ends.map(|(end, _)| (end - 1) as u16).collect()
}

#[cfg(test)]
mod tests {
    use super::mask_offsets;

    #[test]
    fn relocation_at_offset_65535_does_not_overflow() {
        let mut bytes = vec![0; 65600];
        bytes[1] = 1;
        bytes[65536] = 1;
        assert_eq!(mask_offsets(&bytes), [0, 65535]);
    }
}
