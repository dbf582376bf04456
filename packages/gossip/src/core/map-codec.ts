/** Reads and writes the messages of a map in each version that this release speaks. */
import { isCount } from '@engram/kernel/internal/values';
import { disguise, disguisedVersion, undisguise } from './disguises.js';
import { unpacked } from './gossip-messages.js';
import { decodeEnvelope, type Envelope, type MapMessage } from './map-messages.js';

/** Undefined for bytes that are no message of this protocol. Never throws. */
export function decodeMapMessage(bytes: Uint8Array): Envelope | undefined {
  const items = unpacked(bytes);
  if (!items || !isCount(items[0])) return undefined;
  return items[0] === disguisedVersion ? undisguise(items) : decodeEnvelope(items);
}

/** Translates a message that this process has encoded, which it does in its highest version. */
export function inVersion(bytes: Uint8Array, version: number): Uint8Array {
  if (version !== disguisedVersion) return bytes;
  const { message, hasStepped } = decodeMapMessage(bytes)!;
  return disguise(message as MapMessage, hasStepped);
}
