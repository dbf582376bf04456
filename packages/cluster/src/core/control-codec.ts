import type { NodeId } from '@engram/kernel';
import { isNodeId, utf8Encode } from '@engram/kernel/internal/core';
import { isCount } from '@engram/kernel/internal/values';
import {
  clusterMapCodec,
  type LeaseReply,
  type LeaseRequest,
  type MapContent,
  type RegisterState,
} from '@engram/placement';
import {
  decodeAcceptorState,
  decodeRegisterMessage,
  encodeAcceptorState,
  encodeRegisterMessage,
  mapBytesProblem,
  registerBytesMax,
  registerWireVersion,
  ballotZero,
  type RegisterMessage,
} from '@engram/placement/internal/core';
import { cachedMapCodec } from './cached-map-codec.js';

/** Messages between nodes of a cluster, except those of replication. They may be lost, so requests are repeated. */
export type ControlMessage =
  | { readonly kind: 'register'; readonly message: RegisterMessage<MapContent> }
  | { readonly kind: 'lease-request'; readonly request: LeaseRequest }
  | { readonly kind: 'lease-reply'; readonly storageId: string; readonly reply: LeaseReply }
  /** Requests the map if the receiver has a newer version than `epoch`. */
  | { readonly kind: 'map-request'; readonly epoch: number }
  /** A chosen map. */
  | { readonly kind: 'map'; readonly state: RegisterState<MapContent> }
  /** To the controller: the version that a primary knows, with the table that it wants next. */
  | { readonly kind: 'table-steps'; readonly state: RegisterState<MapContent> }
  /** To a primary: hand over to this replica, or to the most advanced one. */
  | { readonly kind: 'hand-over'; readonly partition: number; readonly to: NodeId | undefined }
  /** To the controller: plan moves now. */
  | { readonly kind: 'plan-moves' }
  /** The sender receives nothing from these primaries, or cannot connect to them. */
  | { readonly kind: 'unheard'; readonly nodes: readonly NodeId[] };

const channels = {
  register: 1,
  'lease-request': 2,
  'lease-reply': 3,
  'map-request': 4,
  map: 5,
  'hand-over': 6,
  'plan-moves': 7,
  unheard: 8,
  'table-steps': 9,
} as const;
/** Leases and requests are small. The register and maps have the size limit of the register. */
const smallBytesMax = 65_536;
const storageIdLengthMax = 64;
const othersMax = 1_000;
/** So many arguments of a call fit on the stack. */
const argumentsMax = 4_096;

/** One byte for the kind, then the message in its own encoding. The small messages are JSON. */
export function encodeControl(message: ControlMessage): Uint8Array {
  switch (message.kind) {
    case 'register':
      return tagged(channels.register, encodeRegisterMessage(message.message, cachedMapCodec));
    case 'map':
    case 'table-steps':
      return tagged(
        channels[message.kind],
        encodeAcceptorState(
          { promised: ballotZero, accepted: { ballot: ballotZero, state: message.state } },
          cachedMapCodec,
        ),
      );
    case 'lease-request':
      return json(channels['lease-request'], message.request);
    case 'lease-reply':
      return json(channels['lease-reply'], { storageId: message.storageId, ...message.reply });
    case 'map-request':
      return json(channels['map-request'], { epoch: message.epoch });
    case 'hand-over':
      return json(channels['hand-over'], { partition: message.partition, to: message.to });
    case 'plan-moves':
      return json(channels['plan-moves'], {});
    case 'unheard':
      return json(channels.unheard, { nodes: message.nodes });
  }
}

/** The nodes that a message `unheard` names. Any other message is not decoded, and names none. */
export function unheardIn(bytes: Uint8Array): readonly NodeId[] {
  const message = bytes[0] === channels.unheard ? decodeControl(bytes) : undefined;
  return message?.kind === 'unheard' ? message.nodes : [];
}

/** Undefined for bytes that are not a control message. Never throws. */
export function decodeControl(bytes: Uint8Array): ControlMessage | undefined {
  if (bytes.length < 2 || bytes.length > registerBytesMax + 1) return undefined;
  const body = bytes.subarray(1);
  switch (bytes[0]) {
    case channels.register: {
      const decoded = decodeRegisterMessage(body, cachedMapCodec);
      return decoded.kind === 'decoded' ? { kind: 'register', message: decoded.message } : undefined;
    }
    case channels.map:
    case channels['table-steps']: {
      const decoded = decodeAcceptorState(body, cachedMapCodec);
      const state = decoded.kind === 'decoded' ? decoded.message.accepted?.state : undefined;
      return state && { kind: bytes[0] === channels.map ? 'map' : 'table-steps', state };
    }
    case channels['lease-request']: {
      const request = leaseRequestOf(parsed(body));
      return request && { kind: 'lease-request', request };
    }
    case channels['lease-reply']: {
      const value = parsed(body);
      const reply = leaseReplyOf(value);
      const storageId = value?.['storageId'];
      return reply && isStorageId(storageId) ? { kind: 'lease-reply', storageId, reply } : undefined;
    }
    case channels['map-request']: {
      const epoch = parsed(body)?.['epoch'];
      return isCount(epoch) ? { kind: 'map-request', epoch } : undefined;
    }
    case channels['hand-over']: {
      const { partition, to } = parsed(body) ?? {};
      return isCount(partition) && (to === undefined || isNodeId(to))
        ? { kind: 'hand-over', partition, to }
        : undefined;
    }
    case channels['plan-moves']:
      return parsed(body) && { kind: 'plan-moves' };
    case channels.unheard: {
      const nodes = parsed(body)?.['nodes'];
      return Array.isArray(nodes) && nodes.length <= othersMax && nodes.every(isNodeId)
        ? { kind: 'unheard', nodes }
        : undefined;
    }
    default:
      return undefined;
  }
}

/** Why these bytes are not a control message, as text for people. */
export function controlProblem(bytes: Uint8Array): string {
  const [channel] = bytes;
  if (channel !== channels.register && channel !== channels.map)
    return Object.values<number>(channels).includes(channel ?? 0)
      ? 'it cannot be read'
      : `it is of kind ${channel ?? 'none'}, which this node does not know`;
  let problem: string | undefined;
  const codec: typeof clusterMapCodec = {
    encode: clusterMapCodec.encode,
    decode(value) {
      problem ??= mapBytesProblem(value);
      return clusterMapCodec.decode(value);
    },
  };
  const body = bytes.subarray(1);
  const decoded = channel === channels.register ? decodeRegisterMessage(body, codec) : decodeAcceptorState(body, codec);
  if (problem !== undefined) return problem;
  if (decoded.kind === 'rejected' && decoded.reason === 'other-version')
    return `it is in version ${body[0]} of the protocol, and this node reads version ${registerWireVersion}`;
  return 'it cannot be read';
}

type Fields = Readonly<Record<string, unknown>>;

function tagged(channel: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(1 + body.length);
  bytes[0] = channel;
  bytes.set(body, 1);
  return bytes;
}

/** The channel is below 128, so it is one byte of the text. */
function json(channel: number, fields: object): Uint8Array {
  return utf8Encode(String.fromCharCode(channel) + JSON.stringify(fields));
}

/** The sender writes only ASCII, so each byte is one character. */
function parsed(body: Uint8Array): Fields | undefined {
  if (body.length > smallBytesMax) return undefined;
  try {
    let text = '';
    for (let at = 0; at < body.length; at += argumentsMax)
      text += String.fromCharCode.apply(null, body.subarray(at, at + argumentsMax) as unknown as number[]);
    const value: unknown = JSON.parse(text);
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Fields) : undefined;
  } catch {
    return undefined;
  }
}

function leaseRequestOf(fields: Fields | undefined): LeaseRequest | undefined {
  if (!fields || !isCount(fields['attempt'])) return undefined;
  const { kind, attempt, mapEpoch, node, forMs, unheldMs } = fields as {
    kind: unknown;
    attempt: number;
    mapEpoch: unknown;
    node: unknown;
    forMs?: unknown;
    unheldMs?: unknown;
  };
  if (kind === 'renew' && isCount(mapEpoch) && (forMs === undefined || isMs(forMs)))
    return {
      kind,
      attempt,
      mapEpoch,
      ...(forMs !== undefined && { forMs }),
      ...(isCount(unheldMs) && { unheldMs }),
    };
  if (kind === 'inquire' && isNodeId(node)) return { kind, attempt, node };
  return undefined;
}

function leaseReplyOf(fields: Fields | undefined): LeaseReply | undefined {
  if (!fields || !isCount(fields['attempt'])) return undefined;
  const { kind, attempt, mapEpoch, node, others, unknownForMs, runsOutInMs } = fields as {
    kind: unknown;
    attempt: number;
    mapEpoch: unknown;
    node: unknown;
    others: unknown;
    unknownForMs: unknown;
    runsOutInMs: unknown;
  };
  if (kind === 'withheld' && isCount(mapEpoch)) return { kind, attempt, mapEpoch };
  if (kind === 'state' && isNodeId(node) && isMs(runsOutInMs)) return { kind, attempt, node, runsOutInMs };
  if (
    kind !== 'granted' ||
    !isCount(mapEpoch) ||
    !isMs(unknownForMs) ||
    !Array.isArray(others) ||
    others.length > othersMax
  )
    return undefined;
  const leases: { node: NodeId; runsOutInMs: number }[] = [];
  for (const other of others as Fields[]) {
    const { node: holder, runsOutInMs: left } = other ?? {};
    if (!isNodeId(holder) || !isMs(left)) return undefined;
    leases.push({ node: holder, runsOutInMs: left });
  }
  return { kind, attempt, mapEpoch, others: leases, unknownForMs };
}

const isMs = (value: unknown): value is number => typeof value === 'number' && value >= 0 && value <= 86_400_000;
const isStorageId = (value: unknown): value is string =>
  typeof value === 'string' && /^[\x21-\x7e]+$/.test(value) && value.length <= storageIdLengthMax;
