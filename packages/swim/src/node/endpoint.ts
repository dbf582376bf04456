import { isIP, isIPv4, isIPv6, SocketAddress } from 'node:net';
import { describeValue, EngramError, formatAddress, splitAddress } from '@engram/kernel';
import { isAddress, type Address } from '../core/index.js';

/** The registered port of Serf and memberlist, used for seeds without a port. */
export const defaultSwimPort = 7_946;

/** A host and a port. The host is a name, or an IPv4 or IPv6 address without brackets. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/**
 * Parses `host:port` and `[v6]:port`, with or without the port. An IPv6 address without brackets has no port,
 * because its colons are ambiguous.
 * @throws EngramError `invalid_argument` that names `what`
 */
export function parseEndpoint(text: string, what: string, defaultPort: number = defaultSwimPort): Endpoint {
  const parts = typeof text === 'string' && isAddress(text) ? splitAddress(text) : undefined;
  const port = parts?.port ?? defaultPort;
  if (parts && isHost(parts.host, parts.isIpv6) && Number.isInteger(port) && port >= 0 && port <= 65_535)
    return { host: canonicalHost(parts.host), port };
  throw new EngramError(
    'invalid_argument',
    `${what} must be "host:port", "1.2.3.4:port" or "[v6]:port"; got ${describeValue(text)}`,
    {
      hint: `Write ${what} like "10.0.0.5:7946" or "[fd00::5]:7946".`,
    },
  );
}

/** The canonical text of an endpoint. Advertised addresses and addresses from sockets can be compared as text. */
export function addressOf(host: string, port: number): Address {
  return formatAddress({ host, port }) as Address;
}

/**
 * The reverse of `addressOf`. Returns undefined for invalid text instead of throwing, because it may come from the
 * network.
 */
export function endpointOf(address: Address): Endpoint | undefined {
  const parts = splitAddress(address);
  const port = parts?.port ?? 0;
  return parts && isHost(parts.host, parts.isIpv6) && port >= 1 && port <= 65_535
    ? { host: parts.host, port }
    : undefined;
}

/** Shortest lower-case form of IPv6. An IPv4-mapped address, as dual-stack sockets report it, becomes plain IPv4. */
export function canonicalHost(host: string): string {
  if (!isIPv6(host)) return host.toLowerCase();
  const zone = host.indexOf('%');
  const literal = zone === -1 ? host : host.slice(0, zone);
  const canonical = new SocketAddress({ address: literal, family: 'ipv6' }).address;
  const mapped = /^::ffff:(\d+\.\d+\.\d+\.\d+)$/i.exec(canonical)?.[1];
  return mapped ?? (zone === -1 ? canonical : canonical + host.slice(zone));
}

/** 4 or 6 for an IP address, 0 for a name. */
export function familyOf(host: string): 0 | 4 | 6 {
  return isIPv4(host) ? 4 : isIPv6(host) ? 6 : 0;
}

/** Letters, digits and hyphens in labels, as in RFC 1123; underscores are common inside container networks. */
const hostName =
  /^(?=.{1,253}$)[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9_])?(?:\.[A-Za-z0-9_](?:[A-Za-z0-9_-]*[A-Za-z0-9_])?)*\.?$/;
/** Up to four numbers with dots are a mistyped address, never a name. */
const onlyNumbers = /^[0-9.]+$/;

function isHost(host: string, isIpv6: boolean): boolean {
  if (isIpv6) return isIPv6(host);
  return isIP(host) === 4 || (hostName.test(host) && !onlyNumbers.test(host));
}
