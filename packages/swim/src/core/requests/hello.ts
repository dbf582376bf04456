/**
 * The first frame of a kept connection is an opening. A member that runs the membership core alone responds with an ack.
 *
 *     direct       a => hello => b => welcome => a
 *     callback     a -> ping, dial-back -> b => callback => a => hello => b => welcome => a
 *     tunnel       a => tunnel => c => welcome => a => hello => c => hello => b => welcome => c => a
 *
 *     -> datagram      => frame
 */
import type { NodeId } from '@engram/kernel';
import { decodePacket, encodePacket, type DecodeOutcome } from '../transport/codec.js';
import { hasLongCount } from '../transport/disguises.js';
import type { Identity } from '../membership/member.js';
import { openingToken, type Channel, type OpeningPurpose, type Packet, type WireMessage } from '../transport/wire.js';
import type { CallContext } from './call-context.js';

/** Limit of an opening and of a request for a callback, so that no larger packet is decoded twice. */
const openingBytesMax = 512;

export interface Opening {
  readonly kind: OpeningPurpose;
  readonly from: Identity;
  readonly target: NodeId;
  /** In a callback: the number of the request that it answers. */
  readonly token: number;
  /** Whether its sender speaks version 3 or later. */
  readonly readsTerms: boolean;
}

/** An opening of this node. */
export function ownOpening({ membership }: CallContext, kind: OpeningPurpose, target: NodeId): Opening {
  return { kind, from: membership.self(), target, token: openingToken, readsTerms: true };
}

/** @param isTold Whether the next member on the route is known to speak version 3 or later. */
export function encodeOpening(context: CallContext, opening: Opening, isTold: boolean): Uint8Array {
  const { kind: purpose, from, target, token, readsTerms } = opening;
  const { clusterId } = context.membership;
  const messages: WireMessage[] = clusterId === undefined ? [] : [{ kind: 'cluster-id', clusterId }];
  const isDisguised = !isTold || !readsTerms;
  messages.push({ kind: 'opening', purpose, target, token, isDisguised });
  return encodePacket(context.header, { from, messages }, isDisguised && readsTerms);
}

/** Undefined for any other frame, and for an opening of another cluster. */
export function readOpening(context: CallContext, bytes: Uint8Array): Opening | undefined {
  const packet = bytes.length <= openingBytesMax ? packetOf(context, bytes, 'stream') : undefined;
  const opening = packet?.messages.at(-1);
  if (!packet || opening?.kind !== 'opening') return undefined;
  const isOurs = packet.messages
    .slice(0, -1)
    .every((said) => said.kind === 'cluster-id' && context.fits(said.clusterId));
  if (!isOurs) return undefined;
  const { purpose: kind, target, token, isDisguised } = opening;
  return { kind, from: packet.from, target, token, readsTerms: !isDisguised || hasLongCount(bytes) };
}

/** Reads a response that is no welcome: `ack` from the membership core alone, or the reason why the peer is a stranger. */
export function readOtherResponse(context: CallContext, bytes: Uint8Array): string {
  const outcome = decode(context, bytes, 'stream');
  if (outcome.kind === 'rejected') return outcome.reason;
  const isAck = outcome.packet.messages.some((said) => said.kind === 'ack' && said.seq === openingToken);
  return isAck ? 'ack' : 'bad-message';
}

/** A datagram that the membership core answers with an ack of `token`. */
export function encodePing(context: CallContext, target: NodeId, token: number): Uint8Array {
  return encode(context, [{ kind: 'ping', seq: token, target, view: 0 }]);
}

/** Such a ping, followed by a dial-back. */
export function encodeCallbackRequest(context: CallContext, target: NodeId, token: number): Uint8Array {
  return encode(context, [
    { kind: 'ping', seq: token, target, view: 0 },
    { kind: 'dial-back', isDisguised: !context.peers.of(target) },
  ]);
}

export type CallbackRequest = Pick<Opening, 'from' | 'token' | 'readsTerms'>;

/** Undefined for any datagram that does not ask this node for a callback. */
export function readCallbackRequest(context: CallContext, bytes: Uint8Array): CallbackRequest | undefined {
  const packet = bytes.length <= openingBytesMax ? packetOf(context, bytes, 'datagram') : undefined;
  const [ping, dialBack] = packet?.messages ?? [];
  if (!packet || ping?.kind !== 'ping' || dialBack?.kind !== 'dial-back') return undefined;
  if (ping.target !== context.membership.self().id) return undefined;
  return { from: packet.from, token: ping.seq, readsTerms: !dialBack.isDisguised };
}

/** Undefined if the bytes are no packet of this cluster. */
export function packetOf(context: CallContext, bytes: Uint8Array, channel: Channel): Packet | undefined {
  const outcome = decode(context, bytes, channel);
  return outcome.kind === 'packet' ? outcome.packet : undefined;
}

function encode({ header, membership }: CallContext, messages: readonly WireMessage[]): Uint8Array {
  return encodePacket(header, { from: membership.self(), messages });
}

function decode({ header, membership }: CallContext, bytes: Uint8Array, channel: Channel): DecodeOutcome {
  return decodePacket(bytes, header, channel, membership.options);
}
