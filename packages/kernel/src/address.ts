/** An address to listen on or to connect to: a host and a port, written `host:port` or `[IPv6]:port`. */
export interface Address {
  /** A name or an IP address, without brackets. */
  readonly host: string;
  /** 0 asks the operating system for any free port. */
  readonly port: number;
}

const hostName =
  /^(?=.{1,253}$)[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?(\.[A-Za-z0-9_]([A-Za-z0-9_-]{0,61}[A-Za-z0-9_])?)*$/;
const ipv6 = /^[0-9A-Fa-f:.]*:[0-9A-Fa-f:.]*(%[A-Za-z0-9]+)?$/;

/**
 * Returns undefined when the text is not an address. A bare `:port` is not accepted: some programs read it as every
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
  return hostName.test(name.replace(/\.$/, '')) && !/^\d{1,3}(\.\d{1,3}){3}$/.test(name);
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
