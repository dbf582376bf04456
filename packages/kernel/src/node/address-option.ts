/** The addresses of `openSharedMap` and `openLog`, which have no default port. */
import { domainToASCII } from 'node:url';
import { addressComplaint, formatAddress, readAddress, type Address } from '../address.js';
import { describeValue } from '../describe-value.js';
import { OptionsError } from '../errors.js';
import { warnOnce } from './check-spelling.js';

/** Returns undefined if the value is not an address. A deprecated notation is read with a warning. */
export function tryAddressOption(option: string, value: unknown): Address | undefined {
  const address = readAddress(value);
  if (address || typeof value !== 'string') return address;
  const meant = readDeprecatedNotation(value);
  if (!meant || (meant.port === 0 && option !== 'listen')) return undefined;
  const message = `option ${option} has ${describeValue(value)}, which is read as "${formatAddress(meant)}"; write that instead`;
  warnOnce(message, 'ENGRAM_DEPRECATED_ADDRESS');
  return meant;
}

/** @throws OptionsError if the value is not an address */
export function addressOption(option: string, value: unknown): Address {
  const address = tryAddressOption(option, value);
  if (address) return address;
  throw new OptionsError(option, addressComplaint(value));
}

/**
 * Releases up to 0.6.0 passed everything before the last colon to the system. So programs may rely on `::1:7950`, `127.1:7950`,
 * a name in Unicode, or an empty port that stands for 0.
 */
export function readDeprecatedNotation(text: string): Address | undefined {
  const match = /^\[?([^\s/\\?#@,[\]]+)\]?: *(\d*)$/.exec(text.trim());
  if (match === null) return undefined;
  const host = match[1]!;
  return readAddress(formatAddress({ host: host.includes(':') ? host : domainToASCII(host), port: Number(match[2]) }));
}
