import { describeValue, EngramError, formatAddress, splitAddress } from '@engram/kernel';

/** Default port of the membership, used for addresses without a port. */
export const defaultPort = 7_946;

/** An address and a port. The host is a name, or an IPv4 or IPv6 literal without brackets. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** Longer than any valid address: a name of 253 characters, brackets, a zone and a port. */
const endpointCharactersMax = 320;

/**
 * Parses `host:port` or `[v6]:port`; the port is optional.
 *
 * @throws `invalid_argument` with `what` in the message if the text is not an endpoint
 */
export function parseEndpoint(text: string, what: string, portWhenNone: number = defaultPort): Endpoint {
  const endpoint = tryParseEndpoint(text, portWhenNone);
  if (endpoint) return endpoint;
  throw new EngramError(
    'invalid_argument',
    `${what} must be "host:port", "1.2.3.4:port" or "[v6]:port"; got ${describeValue(text)}`,
    {
      hint: `Write ${what} like "10.0.0.5:7946", "[fd00::5]:7946" or "engram-0.example.com:7946".`,
    },
  );
}

/**
 * Like `parseEndpoint`, for untrusted input: returns undefined if the value is not an endpoint. An IPv6 literal
 * without brackets is a host without a port, because its colons are ambiguous. The host is returned in canonical
 * notation.
 */
export function tryParseEndpoint(text: unknown, portWhenNone: number = defaultPort): Endpoint | undefined {
  const parts = typeof text === 'string' && text.length <= endpointCharactersMax ? splitAddress(text) : undefined;
  const host = parts && canonicalHost(parts.host);
  if (!parts || host === undefined || (parts.isIpv6 && !parts.host.includes(':'))) return undefined;
  const port = parts.port ?? portWhenNone;
  return port >= 1 && port <= 65_535 ? { host, port } : undefined;
}

/** Formats an endpoint in canonical notation. Equal endpoints give equal strings. */
export function formatEndpoint(endpoint: Endpoint): string {
  return formatAddress(endpoint);
}

/** Returns 4 or 6 for an address in canonical notation, and 0 for a name. */
export function familyOf(host: string): 0 | 4 | 6 {
  if (host.includes(':')) return 6;
  return ipv4(host) ? 4 : 0;
}

/**
 * Returns the canonical notation of a host, or undefined if it is invalid. Names are in lower case. IPv6 addresses
 * follow RFC 5952, and IPv4-mapped IPv6 addresses become IPv4 addresses. A trailing dot is kept, because the name may
 * have another meaning without it.
 */
export function canonicalHost(host: string): string | undefined {
  if (host.includes(':')) return canonicalIpv6(host);
  if (ipv4(host)) return host;
  return hostName.test(host) && !onlyNumbers.test(host) ? host.toLowerCase() : undefined;
}

/**
 * Labels consist of letters, digits and hyphens, as in RFC 1123. Underscores are allowed because they are common in
 * container networks.
 */
const hostName =
  /^(?=.{1,253}$)[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?(?:\.[A-Za-z0-9_](?:[A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?)*\.?$/;
/** A text of digits and dots that is not a valid address is a mistyped address, not a name. */
const onlyNumbers = /^[0-9.]+$/;

/**
 * Returns the four bytes, or undefined if the text is not an IPv4 literal. Leading zeros are refused, because some
 * programs read them as octal numbers.
 */
function ipv4(text: string): readonly number[] | undefined {
  const bytes = /^(\d{1,3})\.(\d{1,3})\.(\d{1,3})\.(\d{1,3})$/.exec(text)?.slice(1);
  return bytes?.every((byte) => Number(byte) <= 255 && String(Number(byte)) === byte) ? bytes.map(Number) : undefined;
}

function canonicalIpv6(text: string): string | undefined {
  const [literal = '', zone, ...rest] = text.split('%');
  const groups = ipv6Groups(literal);
  if (!groups || rest.length > 0 || (zone !== undefined && !/^[0-9A-Za-z._-]{1,32}$/.test(zone))) return undefined;
  if (groups.slice(0, 5).every((group) => group === 0) && groups[5] === 0xffff) {
    return zone === undefined
      ? groups
          .slice(6)
          .flatMap((group) => [group >> 8, group & 255])
          .join('.')
      : undefined;
  }
  return zone === undefined ? writtenIpv6(groups) : `${writtenIpv6(groups)}%${zone}`;
}

function ipv6Groups(text: string): readonly number[] | undefined {
  const halves = text.split('::');
  if (halves.length > 2) return undefined;
  const [head, tail] = halves.map((half, i) => groupsOf(half, i === halves.length - 1));
  if (!head || (halves.length === 2 && !tail)) return undefined;
  const missing = 8 - head.length - (tail?.length ?? 0);
  // The double colon represents at least one group of zeros.
  if (halves.length === 1 ? missing !== 0 : missing < 1) return undefined;
  return [...head, ...Array<number>(missing).fill(0), ...(tail ?? [])];
}

/**
 * Returns the groups on one side of the double colon. Only the last two groups of an address may be written as IPv4.
 */
function groupsOf(half: string, isLast: boolean): readonly number[] | undefined {
  if (half === '') return [];
  const groups: number[] = [];
  const texts = half.split(':');
  for (const [i, text] of texts.entries()) {
    const bytes = isLast && i === texts.length - 1 ? ipv4(text) : undefined;
    if (bytes)
      groups.push((bytes[0] as number) * 256 + (bytes[1] as number), (bytes[2] as number) * 256 + (bytes[3] as number));
    else if (/^[0-9a-fA-F]{1,4}$/.test(text)) groups.push(parseInt(text, 16));
    else return undefined;
  }
  return groups;
}

/**
 * Formats an address as in RFC 5952: no leading zeros, lower case, and the first of the longest runs of two or more
 * zero groups shortened.
 */
function writtenIpv6(groups: readonly number[]): string {
  let [start, length] = [0, 1];
  for (let from = 0; from < 8; from++) {
    let to = from;
    while (to < 8 && groups[to] === 0) to++;
    if (to - from > length) [start, length] = [from, to - from];
  }
  const hex = groups.map((group) => group.toString(16));
  return length < 2 ? hex.join(':') : `${hex.slice(0, start).join(':')}::${hex.slice(start + length).join(':')}`;
}
