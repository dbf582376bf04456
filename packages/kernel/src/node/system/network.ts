import type { NetworkInterfaceInfo } from 'node:os';

/** The address to bind in order to receive from a multicast group and from nobody else. Undefined where only all addresses can be bound. */
export function multicastBindAddress(group: string, family: 4 | 6): string | undefined {
  return process.platform === 'win32' || family === 6 ? undefined : group;
}

/** What follows the `%` of an IPv6 address to name an interface: its name, but on Windows its number. */
export function ipv6Zone(name: string, addresses: readonly NetworkInterfaceInfo[]): string {
  // Only a link-local address carries the number.
  return process.platform === 'win32' ? String(Math.max(0, ...addresses.map(({ scopeid }) => scopeid ?? 0))) : name;
}
