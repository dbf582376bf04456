import type { ReplicationEffect } from './messages.js';

/**
 * Orders the effects of an append. Other nodes wait for the messages, while applying entries takes a while and nothing in a message
 * depends on it. A node that both acknowledges entries of a peer and ships its own to it does so in one write.
 */
export function messagesFirst(effects: readonly ReplicationEffect[]): readonly ReplicationEffect[] {
  const messages = effects.filter((effect) => effect.kind === 'send-stream');
  const ordered: ReplicationEffect[] = [];
  for (const [at, { kind, stream, bytes }] of messages.entries()) {
    const hasMore = messages.findLastIndex((other) => other.stream === stream) > at;
    ordered.push({ kind, stream, bytes, hasMore });
  }
  for (const effect of effects) if (effect.kind !== 'send-stream') ordered.push(effect);
  return ordered;
}
