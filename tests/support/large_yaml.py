"""Short YAML texts that are very expensive to load."""

ALIAS_BOMB = "a0: &a0 x\n" + "".join(f"a{n + 1}: &a{n + 1} [{', '.join([f'*a{n}'] * 10)}]\n" for n in range(10))
MERGE_BOMB = "a0: &a0 {x: y}\n" + "".join(f"a{n + 1}: &a{n + 1} {{<<: [*a{n}, *a{n}]}}\n" for n in range(40))
TEXT_BOMB = f"a: &a {'x' * 2**16}\nb: [{'*a, ' * 2**16}]\n"
DEEP_YAML = "a: " + "[" * 200_000
