/** Parses a port given as a number or as digits. Undefined when it is not a port. */
export function parsePort(written: unknown): number | undefined {
  if (typeof written !== 'string' && typeof written !== 'number') return undefined;
  const digits = String(written).trim();
  return /^\d{1,5}$/.test(digits) && Number(digits) <= 65_535 ? Number(digits) : undefined;
}
