import { objectOf } from '@engram/kernel/internal/values';
import type { CollectedEndpoints } from './collected-endpoints.js';

export interface AwsPlace {
  readonly port: number;
  /** True for the private address, false for the public one. */
  readonly privateIp: boolean;
}

/**
 * Adds the instances of one page of `DescribeInstances`, as returned by the SDK. The request already filters for
 * running and pending instances. The state is checked again because the endpoint may not be AWS itself. Instances in
 * an IPv6-only subnet have no IPv4 address, so their IPv6 address is used.
 */
export function collectReservations(found: CollectedEndpoints, page: unknown, { port, privateIp }: AwsPlace): void {
  for (const reservation of arrayOf(objectOf(page)['Reservations'])) {
    for (const instance of arrayOf(objectOf(reservation)['Instances'])) {
      const { State, PrivateIpAddress, PublicIpAddress, Ipv6Address } = objectOf(instance);
      const state = objectOf(State)['Name'];
      const host = (privateIp ? PrivateIpAddress : PublicIpAddress) ?? Ipv6Address;
      if (state !== 'running' && state !== 'pending') found.leaveOut('neither running nor pending');
      else if (host === undefined) found.leaveOut(privateIp ? 'as it has no address yet' : 'without a public address');
      else found.add(host, port);
    }
  }
}

/** Returns the token for the next page; undefined on the last page. */
export function nextToken(page: unknown): string | undefined {
  const token = objectOf(page)['NextToken'];
  return typeof token === 'string' && token !== '' ? token : undefined;
}

/**
 * Returns true for the name of an AWS region, such as `us-gov-west-1` or `eusc-de-east-1`. The region becomes part of a
 * host name, so no other format is accepted.
 */
export function isRegion(text: unknown): text is string {
  return typeof text === 'string' && /^[a-z]{2,4}(?:-[a-z]+){1,3}-\d{1,2}$/.test(text);
}

function arrayOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}
