import type { NodeId } from '@engram/kernel';
import type { ClusterEffect } from './cluster-messages.js';
import { encodeControl, type ControlMessage } from './control-codec.js';

/** Collects the effects of one event, in the order in which the parts of a `ClusterCore` decide on them. */
export class Outbox {
  #effects: ClusterEffect[] = [];

  /** Starts the list of the next event. It grows until this is called again. */
  open(): readonly ClusterEffect[] {
    this.#effects = [];
    return this.#effects;
  }

  push(effect: ClusterEffect): void {
    this.#effects.push(effect);
  }

  send(to: NodeId, message: ControlMessage): void {
    const bytes = encodeControl(message);
    this.push({ kind: 'send-control', to, bytes, ...(message.kind === 'lease-reply' && { isReply: true }) });
  }

  report(level: 'info' | 'warn', what: string, details: Readonly<Record<string, string | number>>): void {
    this.push({ kind: 'report', level, what, details });
  }
}
