import { emitWarning } from './output/warnings.js';

/** A message may quote a request, so the warnings are bounded. */
const warningsMax = 100;
const warned = new Set<string>();

export function warnOnce(message: string, code: string): void {
  if (warned.has(message) || warned.size >= warningsMax) return;
  warned.add(message);
  emitWarning(message, { code });
}
