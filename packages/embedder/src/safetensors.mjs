/** Reads weights in the format safetensors: the length of a table in JSON, the table, and the numbers. */
import { fstatSync, openSync, readSync } from 'node:fs';

/** Numbers of 16 bits are kept as their bits. */
const arrays = { F32: Float32Array, F16: Uint16Array };

/** Stands for the buffer of a file, but reads only the parts that are asked for. The file stays open until the thread ends. */
export function lazyFile(path) {
  const fd = openSync(path, 'r');
  return {
    length: fstatSync(fd).size,
    subarray(from, to) {
      const bytes = Buffer.alloc(to - from);
      if (readSync(fd, bytes, 0, bytes.length, from) < bytes.length) throw new Error(`${path} is cut off`);
      return bytes;
    },
  };
}

/**
 * Returns a function that finds a tensor by its name: its `shape`, its `numbers` in 32 bits, and some `rows` of a matrix.
 */
export function tensorsOf(file) {
  const start = file.length < 8 ? Infinity : 8 + Number(file.subarray(0, 8).readBigUInt64LE(0));
  if (start > file.length) throw new Error('model.safetensors is cut off, or has another format');
  const table = JSON.parse(file.subarray(8, start).toString());
  const end = Object.values(table).reduce((most, entry) => Math.max(most, start + (entry.data_offsets?.[1] ?? 0)), 0);
  if (end > file.length) throw new Error(`model.safetensors is cut off: it has ${file.length} of ${end} bytes`);
  return (name) => {
    const entry = table[name] ?? table[`bert.${name}`] ?? table[`deberta.${name}`];
    const Numbers = arrays[entry?.dtype];
    if (Numbers === undefined) throw new Error(`it has no ${name} in numbers of 16 or 32 bits`);
    const [from, to] = entry.data_offsets.map((offset) => start + offset);
    const size = Numbers.BYTES_PER_ELEMENT;
    const storedAt = (at, count) => {
      const bytes = file.subarray(at, at + count * size);
      const aligned = bytes.byteOffset % size === 0 ? bytes : new Uint8Array(bytes);
      return new Numbers(aligned.buffer, aligned.byteOffset, count);
    };
    return {
      shape: entry.shape,
      get numbers() {
        return widened(storedAt(from, (to - from) / size));
      },
      rows(indexes) {
        const [height, width] = entry.shape;
        const numbers = new Float32Array(indexes.length * width);
        for (const [at, index] of indexes.entries()) {
          if (!(index < height)) throw new Error(`${name} has no row ${index}`);
          numbers.set(widened(storedAt(from + index * width * size, width)), at * width);
        }
        return numbers;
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
  if (stored instanceof Float32Array) return stored;
  const numbers = new Float32Array(stored.length);
  for (let i = 0; i < stored.length; i++) numbers[i] = halves[stored[i]];
  return numbers;
}
