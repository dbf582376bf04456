/** Reads weights in the format safetensors: the length of a table in JSON, the table, and the numbers. */

/** Numbers of 16 bits are kept as their bits. */
const arrays = { F32: Float32Array, F16: Uint16Array };

/** Returns a function that finds a tensor by its name: its `shape`, its `numbers` in 32 bits, and these as they are `stored`. */
export function tensorsOf(file) {
  const start = file.length < 8 ? Infinity : 8 + Number(file.readBigUInt64LE(0));
  if (start > file.length) throw new Error('model.safetensors is cut off, or has another format');
  const table = JSON.parse(file.toString('utf8', 8, start));
  const end = Object.values(table).reduce((most, entry) => Math.max(most, start + (entry.data_offsets?.[1] ?? 0)), 0);
  if (end > file.length) throw new Error(`model.safetensors is cut off: it has ${file.length} of ${end} bytes`);
  return (name) => {
    const entry = table[name] ?? table[`bert.${name}`] ?? table[`deberta.${name}`];
    const Numbers = arrays[entry?.dtype];
    if (Numbers === undefined) throw new Error(`it has no ${name} in numbers of 16 or 32 bits`);
    const [from, to] = entry.data_offsets.map((offset) => file.byteOffset + start + offset);
    const stored =
      from % Numbers.BYTES_PER_ELEMENT === 0
        ? new Numbers(file.buffer, from, (to - from) / Numbers.BYTES_PER_ELEMENT)
        : new Numbers(file.buffer.slice(from, to));
    return {
      shape: entry.shape,
      stored,
      get numbers() {
        return stored instanceof Float32Array ? stored : widened(stored);
      },
    };
  };
}

/** The value of each number of 16 bits (IEEE 754), by its bits. Weights are finite. */
const halves = Float32Array.from({ length: 1 << 16 }, (_, bits) => {
  const [exponent, fraction] = [(bits >> 10) & 31, bits & 1_023];
  return (
    (bits >> 15 === 0 ? 1 : -1) * (exponent === 0 ? fraction * 2 ** -24 : (1_024 + fraction) * 2 ** (exponent - 25))
  );
});

function widened(stored) {
  const numbers = new Float32Array(stored.length);
  for (let i = 0; i < stored.length; i++) numbers[i] = halves[stored[i]];
  return numbers;
}
