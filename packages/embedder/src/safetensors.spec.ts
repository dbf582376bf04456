import { expect, test } from 'vitest';

const { tensorsOf } = (await import(new URL('./safetensors.mjs', import.meta.url).href)) as {
  tensorsOf(file: Buffer): (name: string) => { readonly numbers: Float32Array };
};

test('a file of weights that ends too early is said to be cut off, wherever it ends', () => {
  const table = JSON.stringify({ __metadata__: {}, bias: { dtype: 'F32', shape: [2], data_offsets: [0, 8] } });
  const file = Buffer.concat([Buffer.alloc(8), Buffer.from(table), Buffer.from(Float32Array.of(1, 2).buffer)]);
  file.writeBigUInt64LE(BigInt(table.length));
  expect([...tensorsOf(file)('bias').numbers]).toEqual([1, 2]);
  for (let length = 0; length < file.length; length++)
    expect(() => tensorsOf(file.subarray(0, length))).toThrow('is cut off');
});
