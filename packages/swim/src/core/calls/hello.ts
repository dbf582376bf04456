/**
 * The first frame of a kept connection is a ping with two agreed numbers. A member that knows them sends a welcome.
 * A member of an earlier release sends an ack, as for any ping, and has nothing to reject.
 */
import type { NodeId } from '@engram/kernel';
import { decodePacket, encodePacket, type DecodeOutcome } from '../codec.js';
import type { Identity } from '../member.js';
import type { WireMessage } from '../wire.js';
import type { CallContext } from './call-context.js';

const seq = 0xca_11_ca_11;
/** The last four bytes of the frame. */
const view = [0x6b, 0x65, 0x70, 0x74] as const;
const viewNumber = view.reduce<number>((number, byte) => number * 256 + byte, 0);

export function encodeHello({ header, membership }: CallContext, target: NodeId): Uint8Array {
  const { clusterId } = membership;
  const messages: WireMessage[] = clusterId === undefined ? [] : [{ kind: 'cluster-id', clusterId }];
  messages.push({ kind: 'ping', seq, target, view: viewNumber });
  return encodePacket(header, { from: membership.self(), messages });
}

/** The sender of a hello that is meant for this node. Undefined for any other frame. */
export function readHello(context: CallContext, bytes: Uint8Array): Identity | undefined {
  if (!view.every((byte, index) => bytes[bytes.length - view.length + index] === byte)) return undefined;
  const outcome = decode(context, bytes);
  if (outcome.kind === 'rejected') return undefined;
  const { from, messages } = outcome.packet;
  const ping = messages.at(-1);
  if (ping?.kind !== 'ping' || ping.seq !== seq || ping.target !== context.membership.self().id) return undefined;
  const isOurs = messages.slice(0, -1).every((said) => said.kind === 'cluster-id' && context.fits(said.clusterId));
  return isOurs ? from : undefined;
}

/** Reads a response that is no welcome: `ack` from an earlier release, or the reason why the peer is a stranger. */
export function readOtherResponse(context: CallContext, bytes: Uint8Array): string {
  const outcome = decode(context, bytes);
  if (outcome.kind === 'rejected') return outcome.reason;
  return outcome.packet.messages.some((said) => said.kind === 'ack' && said.seq === seq) ? 'ack' : 'bad-message';
}

function decode({ header, membership }: CallContext, bytes: Uint8Array): DecodeOutcome {
  return decodePacket(bytes, header, 'stream', membership.options);
}
