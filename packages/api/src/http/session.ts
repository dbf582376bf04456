import { partialHeader, sessionHeader } from '@engram/rpc';
import type { MemoryOperations } from '@engram/engine/node';

type Reply = { header(name: string, value: string): unknown };

/** Sends the session token in a header. With it, the client can read its own write on any node. */
export function tellSession(reply: Reply, { session }: { readonly session?: string | undefined }): void {
  if (session !== undefined) reply.header(sessionHeader, session);
}

/** Sends in a header why the result of a read may lack the latest writes. */
export function tellDoubt(reply: Reply, { staleReason }: MemoryOperations): void {
  if (staleReason !== undefined) reply.header(partialHeader, staleReason);
}
