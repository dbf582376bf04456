import { createHash } from 'node:crypto';
import type { ClusterId, NodeId } from '@engram/kernel';

/** A hash, because `GET /` needs no key: it reveals neither the cluster id nor the fingerprint of another node. */
export function fingerprintOf(cluster: ClusterId, node: NodeId): string {
  return createHash('sha256').update(`${cluster} ${node}`).digest('base64url').slice(0, 16);
}
