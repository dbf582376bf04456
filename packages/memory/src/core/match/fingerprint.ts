/** A fingerprint has 64 bits, in so many code units. */
export const fingerprintUnits = 4;

/**
 * Writes the fingerprint of a text: HalfSipHash-2-4 (Aumasson and Bernstein) of its UTF-16LE, with a key of zeros. The key is
 * public, because segments and threads share fingerprints.
 */
export function writeFingerprint(text: string, units: Uint16Array, start: number): void {
  const words = text.length >>> 1;
  let v0 = 0;
  let v1 = 0xee;
  let v2 = 0x6c796765;
  let v3 = 0x74656462;
  // A step for each word, one for the rest and the length, and one for each half of the result.
  for (let step = 0; step < words + 3; step++) {
    const half = step - words - 1;
    const word = half < 0 ? wordAt(text, step) : 0;
    v3 ^= word;
    if (half === 0) v2 ^= 0xee;
    if (half === 1) v1 ^= 0xdd;
    for (let round = half < 0 ? 2 : 4; round > 0; round--) {
      v0 = (v0 + v1) | 0;
      v1 = rotated(v1, 5) ^ v0;
      v0 = rotated(v0, 16);
      v2 = (v2 + v3) | 0;
      v3 = rotated(v3, 8) ^ v2;
      v0 = (v0 + v3) | 0;
      v3 = rotated(v3, 7) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = rotated(v1, 13) ^ v2;
      v2 = rotated(v2, 16);
    }
    v0 ^= word;
    if (half < 0) continue;
    units[start + 2 * half] = v1 ^ v3;
    units[start + 2 * half + 1] = (v1 ^ v3) >>> 16;
  }
}

function wordAt(text: string, index: number): number {
  const at = 2 * index;
  if (at + 1 < text.length) return text.charCodeAt(at) | (text.charCodeAt(at + 1) << 16);
  const rest = at < text.length ? text.charCodeAt(at) : 0;
  return rest | ((2 * text.length) << 24);
}

function rotated(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}
