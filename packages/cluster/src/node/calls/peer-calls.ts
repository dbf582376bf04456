/** The calls that library nodes make to each other. */
import { EngramError, type NodeId } from '@engram/kernel';
import type { ReplicatingNode } from '../replicating-node.js';
import type { RequestStreams } from '../transport/request-streams.js';

interface PeerCall {
  readonly method: string;
  readonly request: Uint8Array;
  readonly timeoutMs: number;
  readonly isWrite?: boolean;
}

const metadata = new Map<string, string>();

/** @throws EngramError For a write, `details.indeterminate` says whether the peer may have acted. */
export async function callPeer(
  streams: RequestStreams,
  peer: NodeId,
  { method, request, timeoutMs, isWrite }: PeerCall,
): Promise<Uint8Array> {
  const sender = streams.to(peer);
  if (sender === undefined) throw new EngramError('unavailable', `The address of node ${peer} is not known.`);
  const outcome = await sender.call({ method, request, metadata, timeoutMs });
  if (outcome.kind === 'answered') return outcome.response;
  if (outcome.kind === 'refused') throw outcome.error;
  throw new EngramError('unavailable', `Node ${peer} did not respond: ${outcome.kind}.`, {
    details: { node: peer, ...(isWrite && { indeterminate: outcome.written }) },
  });
}

export function answerPeers(
  { id, driver }: Pick<ReplicatingNode, 'id' | 'driver'>,
  method: string,
  respond: (request: Buffer) => Buffer | Promise<Buffer>,
): void {
  driver.answerCall(method, async (_, request) => {
    try {
      return { outcome: 'answered', response: await respond(request), metadata: undefined };
    } catch (error) {
      return { outcome: 'failed', error, context: { node: id } };
    }
  });
}
