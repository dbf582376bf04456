import { objectOf } from '@engram/kernel/internal/values';
import { tryParseEndpoint } from '../core/endpoint.js';
import type { SelfRegistration, SourceAnswer } from '../source.js';
import { CollectedEndpoints, sourceEndpointsMax } from './collected-endpoints.js';

/** Revision of etcd. It has 64 bits, so it is kept as the string that the JSON gateway returns. */
export type Revision = string;

export interface EtcdListing {
  readonly entries: readonly Readonly<Record<string, unknown>>[];
  /** The number of keys in the range, which may be more than were read. */
  readonly total: number;
  readonly revision: Revision;
}

/** The relevant part of a watch message: whether something has changed, or why the watch has ended. */
export type WatchMessage =
  | { readonly kind: 'progress' }
  | { readonly kind: 'changed' }
  | { readonly kind: 'compacted' }
  | { readonly kind: 'ended'; readonly reason: string };

/**
 * Returns the value that a node stores under its key. Other nodes need only the endpoint and the cluster; the rest is for operators.
 */
export function registeredValue(self: SelfRegistration): string {
  return JSON.stringify({
    endpoint: self.swim,
    node_id: self.nodeId,
    cluster: self.cluster,
    http: self.http,
    cluster_id: self.clusterId,
  });
}

/**
 * Reads the answer of `/v3/kv/range`. Values have the format of `registeredValue`, or are a plain `host:port` that an
 * operator has entered.
 */
export function listingOf(answer: unknown): EtcdListing | undefined {
  const { header, kvs = [], count } = objectOf(answer);
  const revision = revisionOf(objectOf(header)['revision']);
  if (revision === undefined || !Array.isArray(kvs)) return undefined;
  return { entries: kvs.map((kv) => entryIn(textOf(objectOf(kv)['value']))), total: numberOf(count), revision };
}

/** The endpoints of one cluster, or of all. */
export function answerOf({ entries, total }: EtcdListing, cluster?: string): SourceAnswer {
  const found = new CollectedEndpoints();
  for (const entry of entries) {
    if (!found.admits(entry['cluster'], cluster)) continue;
    const endpoint = tryParseEndpoint(entry['endpoint']);
    if (endpoint === undefined) found.leaveOut('with a value that is neither host:port nor a registration');
    else found.add(endpoint.host, endpoint.port);
  }
  return found.answer(total > keysMax ? [`${total} keys, of which the first ${keysMax} were read`] : []);
}

/** Maximum number of keys in one listing. */
export const keysMax = sourceEndpointsMax;

/** Reads one line of `/v3/watch`. Returns undefined if it is not a watch message. */
export function watchMessage(line: unknown): WatchMessage | undefined {
  const { result, error } = objectOf(line);
  if (error !== undefined) return { kind: 'ended', reason: reasonOf(error) };
  if (typeof result !== 'object' || result === null) return undefined;
  const { canceled, cancel_reason: reason, compact_revision: compacted, events } = objectOf(result);
  if (revisionOf(compacted) !== undefined) return { kind: 'compacted' };
  if (canceled === true)
    return { kind: 'ended', reason: typeof reason === 'string' && reason !== '' ? reason : 'cancelled by the server' };
  return Array.isArray(events) && events.length > 0 ? { kind: 'changed' } : { kind: 'progress' };
}

/**
 * Returns the remaining time of a lease in seconds. It is 0 if etcd no longer knows the lease, because etcd then
 * omits the field.
 */
export function remainingTtl(answer: unknown): number | undefined {
  const { result } = objectOf(answer);
  if (typeof result !== 'object' || result === null) return undefined;
  return numberOf(objectOf(result)['TTL']);
}

/** Returns the id of a granted lease, a 64-bit number as a string. */
export function grantedLease(answer: unknown): string | undefined {
  return revisionOf(objectOf(answer)['ID']);
}

/** Returns the token from `/v3/auth/authenticate`, or undefined if it cannot be sent in a header. */
export function tokenIn(answer: unknown): string | undefined {
  const { token } = objectOf(answer);
  return typeof token === 'string' && /^[\x21-\x7e]+$/.test(token) ? token : undefined;
}

/** Returns the message of an error. Its location depends on the version of the gateway. */
export function refusalOf(answer: unknown): string {
  const { message, error } = objectOf(answer);
  return reasonOf(message ?? error);
}

/**
 * Returns the end of the range of all keys with a prefix: the prefix with its last byte incremented. (etcd API guide,
 * "Key ranges".)
 */
export function endOfPrefix(prefix: Uint8Array): Uint8Array {
  const last = prefix.findLastIndex((byte) => byte < 0xff);
  // No byte can be incremented, so the range has no upper end. In etcd this is a single zero byte.
  if (last < 0) return Uint8Array.of(0);
  const end = prefix.slice(0, last + 1);
  end[last] = (end[last] ?? 0) + 1;
  return end;
}

function entryIn(text: string): Readonly<Record<string, unknown>> {
  if (!text.startsWith('{')) return { endpoint: text.trim() };
  try {
    return objectOf(JSON.parse(text));
  } catch {
    return {};
  }
}

function reasonOf(error: unknown): string {
  if (typeof error === 'string') return error;
  const message = objectOf(error)['message'];
  return typeof message === 'string' ? message : 'no reason given';
}

function revisionOf(value: unknown): Revision | undefined {
  return typeof value === 'string' && /^\d{1,19}$/.test(value) && value !== '0' ? value : undefined;
}

/** Parses a 64-bit number, which the gateway writes as a string. Returns 0 for anything else. */
function numberOf(value: unknown): number {
  return typeof value === 'string' && /^\d{1,15}$/.test(value) ? Number(value) : 0;
}

function textOf(base64: unknown): string {
  return typeof base64 === 'string' ? Buffer.from(base64, 'base64').toString('utf8') : '';
}
