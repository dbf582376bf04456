/** The years that RFC 3339 can represent, 0000 to 9999. */
const firstMs = -62_167_219_200_000;
const endMs = 253_402_300_800_000;

/**
 * Maps a time to [0,1]: its position in the years 0000 to 9999. The value is comparable between spaces and
 * distinguishes milliseconds; it does not express how well a memory matches.
 */
export function recencyOf(whenMs: number): number {
  return Math.min(1, Math.max(0, (whenMs - firstMs) / (endMs - firstMs)));
}
