import { decodeMapMessage } from '../src/core/map-codec.js';
import type { MapEvent } from '../src/core/map-core.js';
import type { MapMessage } from '../src/core/map-messages.js';

/** What the core of a map is told of the message of another core. */
export function receivedEvent(from: string, bytes: Uint8Array): MapEvent {
  const { message, hasStepped } = decodeMapMessage(bytes)!;
  return { kind: 'received', from, message: message as MapMessage, hasStepped };
}
