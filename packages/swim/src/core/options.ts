import { OptionsError } from '@engram/kernel';
import { checkOptions } from '@engram/kernel/internal/core';

/**
 * Timing and limits of the protocol. Each node may set its own. The node with the shortest times decides how soon a silent
 * member is declared dead. Defaults are those of the `lan` preset.
 */
export interface SwimOptions {
  /**
   * One member is probed per period. A shorter period detects failures sooner and costs proportionally more packets.
   * @default 1_000
   */
  readonly periodMs?: number;
  /** How long a direct probe waits for an answer before relays are asked: several round trips. @default 500 */
  readonly timeoutMs?: number;
  /** How many relays are asked. @default 3 */
  readonly indirectProbes?: number;
  /**
   * Also probe by stream when a datagram gets no answer, so that a path that loses datagrams does not make a member
   * look dead.
   * @default true
   */
  readonly streamProbes?: boolean;
  /** The minimum suspicion timeout is `suspicionMult · max(1, log10 members) · periodMs`. @default 4 */
  readonly suspicionMult?: number;
  /** The maximum suspicion timeout, without confirmations, is this many times the minimum. @default 6 */
  readonly suspicionMaxMult?: number;
  /**
   * Upper limit of the local health score. Period and timeout are multiplied by score + 1. 0 disables local health.
   * @default 8
   */
  readonly healthScoreMax?: number;
  /** A wake that is later than this counts as a stall of the event loop. @default half of timeoutMs */
  readonly stallMs?: number;
  /**
   * How long after a stall no member is suspected or declared dead. Ends sooner if the driver reports that the
   * sockets are drained.
   * @default 100
   */
  readonly stallGraceMs?: number;
  /** Interval of gossip datagrams, in addition to the gossip that is piggybacked on probes. @default 200 */
  readonly gossipMs?: number;
  /** How many members receive gossip in each interval. @default 3 */
  readonly gossipTo?: number;
  /** Each member transmits a claim `retransmitMult · ceil(log10(members + 1))` times. @default 4 */
  readonly retransmitMult?: number;
  /**
   * Interval of full syncs with a random member. Most of them are skipped while the pings of other members show that
   * they hold the same view.
   * @default 30_000
   */
  readonly syncMs?: number;
  /**
   * Interval at which this node resolves its seeds again, and tries to reach missing seeds and a dead or forgotten member.
   * It never gives up. The interval varies from half to one and a half times this value.
   * @default 10_000
   */
  readonly reconnectMs?: number;
  /** Timeout of a stream, from opening it to its last frame. @default 5_000 */
  readonly streamTimeoutMs?: number;
  /** Leaving waits until this many peers have acknowledged it. After 250 ms, one is enough. @default 3 */
  readonly leaveConfirmations?: number;
  /** How long leaving waits for running handlers and broadcasts, and then again for acknowledgements. @default 5_000 */
  readonly leaveTimeoutMs?: number;
  /**
   * How long members that left are remembered, so that a stale claim does not bring them back. At least ten times
   * syncMs.
   * @default 86_400_000 (24 h)
   */
  readonly leftMs?: number;
  /**
   * How long dead members are remembered. A member that never answered any node is forgotten after ten times syncMs.
   * This node still tries the addresses of forgotten members.
   * @default 259_200_000 (72 h)
   */
  readonly deadMs?: number;

  /** The largest datagram that this node sends, before encryption. @default 1_200 */
  readonly datagramBytesMax?: number;
  /** Bytes that the driver's encryption adds to each datagram; subtracted from `datagramBytesMax`. @default 0 */
  readonly datagramOverheadBytes?: number;
  /** The largest frame that this node takes. Other members send it payloads of up to 4 KiB less. @default 1_048_576 */
  readonly streamBytesMax?: number;
  /** How many members one step of a full sync lists. Limits the computing time of a step. @default 128 */
  readonly syncEntriesMax?: number;
  /** Members of all states, including this node. @default 10_000 */
  readonly membersMax?: number;
  /** Metadata up to this length is sent with gossip; longer metadata is pulled from its owner. @default 128 */
  readonly metadataInlineBytesMax?: number;
  /**
   * The largest metadata that this node publishes, or fetches from another member.
   * @default 16_384
   */
  readonly metadataBytesMax?: number;
  /**
   * The largest broadcast that is gossiped, for members that run the core alone. It must fit into a datagram
   * together with the topic. Other broadcasts are limited by `messageBytesMax`.
   * @default 512
   */
  readonly broadcastBytesMax?: number;
  /**
   * How many broadcasts may wait for gossip. If the queue is full, a new broadcast of this node waits (a
   * core alone refuses it), and a received one replaces the broadcast that was transmitted most often.
   * @default 256
   */
  readonly broadcastsMax?: number;
  /** How many gossiped broadcasts are remembered, so that each is delivered once. @default 4_096 */
  readonly broadcastsRememberedMax?: number;
  /** The largest message, request, answer or broadcast that this node sends. @default 262_144 */
  readonly messageBytesMax?: number;
  /** How many probes this node relays for other members at the same time. @default 1_024 */
  readonly relaysMax?: number;
  /** How many streams this node may have opened at the same time, besides kept connections. @default 64 */
  readonly streamsMax?: number;
  /** Limit of the seed addresses, and of the addresses remembered of forgotten members. @default 256 */
  readonly addressesMax?: number;
}

/** Every option with its value. */
export type ResolvedSwimOptions = Required<SwimOptions>;

/** The name of a set of options; see `swimPresets`. */
export type SwimPreset = 'fast' | 'lan' | 'wan';

/**
 * `fast`: a few machines close to each other; all members know of a killed process within three seconds. `lan`: one
 * data centre. `wan`: across data centres.
 */
export const swimPresets: Readonly<Record<SwimPreset, SwimOptions>> = {
  fast: {
    periodMs: 250,
    timeoutMs: 120,
    indirectProbes: 3,
    suspicionMult: 4,
    gossipMs: 100,
    gossipTo: 3,
    syncMs: 10_000,
    reconnectMs: 5_000,
    streamTimeoutMs: 2_000,
  },
  lan: {
    periodMs: 1_000,
    timeoutMs: 500,
    indirectProbes: 3,
    suspicionMult: 4,
    gossipMs: 200,
    gossipTo: 3,
    syncMs: 30_000,
    reconnectMs: 10_000,
    streamTimeoutMs: 5_000,
  },
  wan: {
    periodMs: 5_000,
    timeoutMs: 3_000,
    indirectProbes: 3,
    suspicionMult: 6,
    gossipMs: 500,
    gossipTo: 4,
    syncMs: 60_000,
    reconnectMs: 20_000,
    streamTimeoutMs: 15_000,
    leaveTimeoutMs: 15_000,
  },
};

const zeroAllowed = new Set<keyof SwimOptions>([
  'indirectProbes',
  'healthScoreMax',
  'datagramOverheadBytes',
  'metadataInlineBytesMax',
  'leaveConfirmations',
  'stallGraceMs',
]);

/**
 * Fills in the defaults.
 * @throws OptionsError that names the option if a value is out of range or contradicts another option.
 */
export function resolveSwimOptions(options: SwimOptions = {}): ResolvedSwimOptions {
  const given = { ...swimPresets.lan, ...options };
  const timeoutMs = given.timeoutMs ?? 500;
  const resolved = {
    periodMs: given.periodMs ?? 1_000,
    timeoutMs,
    indirectProbes: given.indirectProbes ?? 3,
    streamProbes: given.streamProbes ?? true,
    suspicionMult: given.suspicionMult ?? 4,
    suspicionMaxMult: given.suspicionMaxMult ?? 6,
    healthScoreMax: given.healthScoreMax ?? 8,
    stallMs: given.stallMs ?? Math.max(1, Math.round(timeoutMs / 2)),
    stallGraceMs: given.stallGraceMs ?? 100,
    gossipMs: given.gossipMs ?? 200,
    gossipTo: given.gossipTo ?? 3,
    retransmitMult: given.retransmitMult ?? 4,
    syncMs: given.syncMs ?? 30_000,
    reconnectMs: given.reconnectMs ?? 10_000,
    streamTimeoutMs: given.streamTimeoutMs ?? 5_000,
    leaveConfirmations: given.leaveConfirmations ?? 3,
    leaveTimeoutMs: given.leaveTimeoutMs ?? 5_000,
    leftMs: given.leftMs ?? 24 * 3_600_000,
    deadMs: given.deadMs ?? 72 * 3_600_000,
    datagramBytesMax: given.datagramBytesMax ?? 1_200,
    datagramOverheadBytes: given.datagramOverheadBytes ?? 0,
    streamBytesMax: given.streamBytesMax ?? defaultStreamBytesMax,
    syncEntriesMax: given.syncEntriesMax ?? 128,
    membersMax: given.membersMax ?? 10_000,
    metadataInlineBytesMax: given.metadataInlineBytesMax ?? 128,
    metadataBytesMax: given.metadataBytesMax ?? 16_384,
    broadcastBytesMax: given.broadcastBytesMax ?? 512,
    broadcastsMax: given.broadcastsMax ?? 256,
    broadcastsRememberedMax: given.broadcastsRememberedMax ?? 4_096,
    messageBytesMax: given.messageBytesMax ?? 262_144,
    relaysMax: given.relaysMax ?? 1_024,
    streamsMax: given.streamsMax ?? 64,
    addressesMax: given.addressesMax ?? 256,
  };
  checkOptions('the protocol', options, resolved);
  checkRanges(resolved);
  checkRelations(resolved);
  return resolved;
}

function checkRanges(resolved: ResolvedSwimOptions): void {
  for (const [name, value] of Object.entries(resolved) as [keyof SwimOptions, number | boolean][]) {
    if (typeof value === 'boolean') continue;
    const least = zeroAllowed.has(name) ? 0 : 1;
    if (!Number.isSafeInteger(value) || value < least)
      throw new OptionsError(name, `must be a whole number from ${least} on, not ${value}`);
  }
}

function checkRelations(o: ResolvedSwimOptions): void {
  if (o.timeoutMs >= o.periodMs)
    throw new OptionsError(
      'timeoutMs',
      `must be shorter than periodMs (${o.periodMs}), so that relays have time to respond`,
    );
  if (o.healthScoreMax > 64) throw new OptionsError('healthScoreMax', 'must be at most 64; 8 suits every cluster');
  if (o.datagramBytesMax > 8_192)
    throw new OptionsError('datagramBytesMax', 'must be at most 8192; 1200 passes everywhere');
  if (datagramReservedBytes + o.broadcastBytesMax > 8_192)
    throw new OptionsError(
      'broadcastBytesMax',
      'applies only to gossip, and must fit into a datagram; leave it out, and set messageBytesMax for larger broadcasts',
    );
  const room = o.datagramBytesMax - o.datagramOverheadBytes;
  const least = datagramReservedBytes + Math.max(o.metadataInlineBytesMax, o.broadcastBytesMax);
  if (room < least)
    throw new OptionsError(
      'datagramBytesMax',
      `must leave room for one gossip message, so at least ${least + o.datagramOverheadBytes}`,
    );
  if (o.metadataInlineBytesMax > o.metadataBytesMax)
    throw new OptionsError('metadataInlineBytesMax', 'must not exceed metadataBytesMax');
  const frameLeast =
    frameReservedBytes +
    Math.max(
      o.metadataBytesMax,
      o.messageBytesMax,
      o.syncEntriesMax * (datagramReservedBytes + o.metadataInlineBytesMax),
    );
  if (o.streamBytesMax < frameLeast)
    throw new OptionsError(
      'streamBytesMax',
      `must hold the largest message and a step of a full sync, so at least ${frameLeast}`,
    );
  if (o.leftMs < 10 * o.syncMs)
    throw new OptionsError('leftMs', 'must be at least ten times syncMs, or a stale full sync revives those who left');
  if (o.deadMs < 10 * o.syncMs)
    throw new OptionsError('deadMs', 'must be at least ten times syncMs, or a stale full sync revives the dead');
  if (o.membersMax < 2) throw new OptionsError('membersMax', 'must be at least 2');
}

/**
 * Bytes of a datagram for the header, the sender, and the fields around the payload of the largest single message:
 * two ids, an address or a topic, numbers.
 */
export const datagramReservedBytes = 550;

export const defaultStreamBytesMax = 1_048_576;
/** Bytes of a frame for everything but its payload. */
export const frameReservedBytes = 4_096;
