/** The calls that the stores of two nodes make to each other. */
import { EngramError, type NodeId } from '@engram/kernel';
import type { RequestStreams } from '../transport/request-streams.js';
import type { StorePorts } from './store-ports.js';

type Method = 'Store' | 'StoreClock' | 'StoreImage';

const metadata = new Map<string, string>();

/** @throws EngramError `details.indeterminate` says whether the peer may have acted. */
export async function callPeer(
  streams: RequestStreams,
  peer: NodeId,
  method: Method,
  request: Uint8Array,
  timeoutMs: number,
): Promise<Uint8Array> {
  const outcome = await streams.to(peer)?.call({ method, request, metadata, timeoutMs });
  if (outcome?.kind === 'answered') return outcome.response;
  if (outcome?.kind === 'refused') throw outcome.error;
  throw new EngramError(
    'unavailable',
    `Node ${peer} did not respond: ${outcome?.kind ?? 'its address is not known'}.`,
    {
      details: { node: peer, ...(outcome?.written === true && { indeterminate: true }) },
    },
  );
}

export function answerPeers(
  { id, node }: StorePorts,
  method: Method,
  respond: (request: Buffer) => Buffer | Promise<Buffer>,
): void {
  node.driver.answerCall(method, async (_, request) => {
    try {
      return { outcome: 'answered', response: await respond(request), metadata: undefined };
    } catch (error) {
      return { outcome: 'failed', error, context: { node: id } };
    }
  });
}
