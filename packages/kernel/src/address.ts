import { describeValue } from './describe-value.js';
import { canonicalIpv6, isIpv4 } from './ip-address.js';

/** An address to listen on or to connect to: a host and a port, written `host:port` or `[IPv6]:port`. */
export interface Address {
  /** A name or an IP address, without brackets. */
  readonly host: string;
  /** 0 asks the operating system for any free port. */
  readonly port: number;
}

/** Labels as in RFC 1123, and underscores, which are common in container networks. */
const hostName =
  /^(?=.{1,253}\.?$)[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?)*\.?$/;
const ipv6 = /^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9._-]+)?$/;

/** Digits and dots that are not an IPv4 address are a mistyped address, not a name. */
const onlyNumbers = /^[0-9.]+$/;

/**
 * Reads an address as every library does: `name:port`, `1.2.3.4:port` or `[IPv6]:port`, with any white space around it.
 * Equal addresses give equal results. Returns undefined for any other value.
 *
 * @param defaultPort The port of an address that has none. Without it, the port is required.
 */
export function readAddress(text: unknown, defaultPort?: number): Address | undefined {
  const parts = typeof text === 'string' ? splitAddress(text.trim()) : undefined;
  if (parts === undefined || parts.isIpv6 !== parts.host.includes(':')) return undefined;
  const host = canonicalHost(parts.host);
  const port = parts.port ?? defaultPort;
  return host !== undefined && port !== undefined && port <= 65_535 ? { host, port } : undefined;
}

/** A host with the ports from `port` to `lastPort`. */
export interface AddressRange extends Address {
  readonly lastPort: number;
}

/** Others may have to try every port of a range. */
export const rangePortsMax = 256;
const portRange = /^(.*:(\d{1,5}))-(\d{1,5})$/;

/** Whether the value is written as an address with a range of ports. The range may be invalid. */
export function hasPortRange(value: unknown): boolean {
  return typeof value === 'string' && portRange.test(value.trim());
}

/**
 * Like {@link readAddress}, and also reads a range of ports, as in `10.0.0.5:7946-7961`. A single port is a range of one.
 * Returns undefined for a range that descends, includes port 0 or has more than {@link rangePortsMax} ports.
 */
export function readAddressRange(text: unknown, defaultPort?: number): AddressRange | undefined {
  const single = readAddress(text, defaultPort);
  if (single) return { ...single, lastPort: single.port };
  const match = typeof text === 'string' ? portRange.exec(text.trim()) : null;
  const first = readAddress(match?.[1]);
  if (!match || !first || first.port === 0) return undefined;
  const lastPort = Number(match[3]);
  const count = lastPort - first.port + 1;
  return count >= 1 && count <= rangePortsMax && lastPort <= 65_535 ? { ...first, lastPort } : undefined;
}

/** What to say of a value that {@link readAddress} refuses. It continues a sentence that begins with the option's name. */
export function addressComplaint(value: unknown): string {
  if (hasPortRange(value))
    return `takes one port, not a range as listen and peers of createSwim do; got ${describeValue(value)}`;
  return `must be "host:port", "1.2.3.4:port" or "[v6]:port"; got ${describeValue(value)}`;
}

/**
 * Returns the canonical notation of a host, or undefined if it is invalid. Names are in lower case. IPv6 addresses
 * follow RFC 5952, and IPv4-mapped IPv6 addresses become IPv4 addresses. A trailing dot is kept, because the name may
 * have another meaning without it.
 */
export function canonicalHost(host: string): string | undefined {
  if (isIpv4(host)) return host;
  if (host.includes(':')) return canonicalIpv6(host);
  if (!hostName.test(host) || onlyNumbers.test(host)) return undefined;
  const name = host.toLowerCase();
  // Both are this machine (RFC 6761), but a hosts file has only the name without the dot.
  return name === 'localhost.' ? 'localhost' : name;
}

/** Returns 4 or 6 for an IP address, and 0 for a name. */
export function familyOf(host: string): 0 | 4 | 6 {
  if (host.includes(':')) return 6;
  return isIpv4(host) ? 4 : 0;
}

/**
 * Takes `host:port` apart. It keeps the host as it is written, and leaves it to the system to check the digits of an IP
 * address. Returns undefined when the text is not an address. A bare `:port` is not accepted: some programs read it as every
 * interface and others as loopback.
 */
export function parseAddress(text: string): Address | undefined {
  const parts = splitAddress(text.trim());
  if (parts?.port === undefined || parts.port > 65_535) return undefined;
  return (parts.isIpv6 ? ipv6 : hostName).test(parts.host) ? { host: parts.host, port: parts.port } : undefined;
}

/**
 * Takes an address apart whose port is optional, and checks neither part. An IPv6 address without brackets has no
 * port, because its colons are ambiguous. `isIpv6` says that the host is written like one.
 */
export function splitAddress(
  text: string,
): { readonly host: string; readonly isIpv6: boolean; readonly port: number | undefined } | undefined {
  const match = /^(?:\[([^[\]]+)\]|([^[\]:]+))(?::(\d{1,5}))?$/.exec(text);
  if (match === null) return /[[\]]/.test(text) ? undefined : { host: text, isIpv6: true, port: undefined };
  const [, bracketed, plain, digits] = match;
  return {
    host: bracketed ?? plain!,
    isIpv6: plain === undefined,
    port: digits === undefined ? undefined : Number(digits),
  };
}

/** Writes an address so that {@link parseAddress} reads it. */
export function formatAddress({ host, port }: Address): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether the name can be looked up in DNS: a host name, possibly with a trailing dot, but not an IPv4 address. */
export function isDnsName(name: string): boolean {
  return hostName.test(name) && !/^\d{1,3}(\.\d{1,3}){3}$/.test(name);
}

/** Whether the host is a multicast address: 224.0.0.0/4 or ff00::/8. */
export function isMulticast(host: string): boolean {
  return /^(22[4-9]|23\d)(\.\d{1,3}){3}$/.test(host) || /^ff[0-9a-f]{2}:/i.test(host);
}

/** Whether only this machine can reach the host. A name other than `localhost` may resolve to any address. */
export function isLoopback(host: string): boolean {
  return (
    host === 'localhost' ||
    host === '::1' ||
    /^127(\.\d{1,3}){3}$/.test(host) ||
    /^::ffff:127(\.\d{1,3}){3}$/i.test(host)
  );
}

/** Whether the host is the wildcard address, which stands for every interface. */
export function isUnspecified(host: string): boolean {
  return host === '0.0.0.0' || /^[0:]+$/.test(host);
}
