/** The bodies of frames that are JSON. Either end ignores fields that it does not know. */
import { EngramError, errorCodes, type NodeId } from '@engram/kernel';
import type { ClusterMember, ClusterNodeMetrics } from '../../node/cluster-node.js';
import type { RecoveryReport } from '../../node/recovery/recovery-report.js';
import type { LostMajority } from '../../node/watch/majority-watch.js';
import { malformed } from './frames.js';

/** From this format on, nodes serve clients. */
export const clientFormat = 5;
/** The primary of this partition passes on the messages between clients. */
export const hubPartition = 0;
/** Begins the keys of locks: those of the store `engram:locks`. */
export const lockPrefix = '\x0cengram:locks';
/** The most members that one call removes. */
export const removalsMax = 16;

/** What a node knows of its cluster. */
export interface View {
  readonly node: NodeId;
  /** False for the node of a directory that was opened without `peers`. */
  readonly hasPeers: boolean;
  /** The name of its cluster. A node before 0.9.0 does not tell it, and is refused for that. */
  readonly cluster?: string | undefined;
  readonly clusterId: string | undefined;
  /** The version of the map, or 0 while the node cannot route calls. */
  readonly version: number;
  /** Why it cannot. */
  readonly problem: string | undefined;
  /** Set if waiting does not end that problem. */
  readonly hasFailed?: true;
  /** Set while the node has a map, but has not heard a majority for seconds. */
  readonly lacksMajority?: true;
  /** Set once the node was removed from its cluster. The processes of its directory then use other nodes. */
  readonly isRemoved?: true;
  /** Set while its cluster is a minority of the peers. It then names no cluster, so that no client chooses it. */
  readonly isMinority?: true;
  /** The first version of the map since the last recovery, if there was one. */
  readonly era?: number;
  readonly format: number;
  /** The roster. Only a node that runs and serves clients has an address. */
  readonly nodes: readonly {
    readonly id: NodeId;
    readonly address: string | undefined;
    readonly seat?: string | undefined;
  }[];
  /** By partition, an index into `nodes`. */
  readonly primaries: readonly number[];
}

/** A member, as the cluster has recorded it. */
export interface RecordedMember {
  readonly id: NodeId;
  /** Its entry in `peers`, or its host name and port. Undefined until it has recorded one. */
  readonly seat: string | undefined;
  readonly runs: boolean;
  /** Why a member that runs cannot write, and so does not count. */
  readonly cannotWrite?: string | undefined;
  readonly votes: boolean;
  readonly replicas: number;
}

export interface NodeStatus {
  readonly node: NodeId;
  readonly format: number | undefined;
  readonly clients: number;
  readonly waitsFor: string | undefined;
  readonly failure: string | undefined;
  readonly lostMajority: LostMajority | undefined;
  readonly members: readonly ClusterMember[];
  readonly roster?: readonly RecordedMember[] | undefined;
  readonly metrics: ClusterNodeMetrics;
}

/** A subscriber of a topic. */
export interface Subscriber {
  readonly topic: string;
  readonly member: string;
}

export interface Delivery {
  /** Changes with the hub, and with its members. */
  readonly stamp: string;
  /** Absent if the stamp is the one that the subscriber knows. */
  readonly members?: readonly string[];
  /** Comes with `members`: the topics at which they take pushed messages. */
  readonly addresses?: Readonly<Record<string, string>>;
  readonly messages: readonly { readonly id: number; readonly from: string; readonly base64: string }[];
}

/** The methods of a node, each with its arguments and its result. */
export interface Methods {
  status(none: object): NodeStatus;
  time(none: object): number;
  recover(options: { readonly dryRun: boolean }): Omit<RecoveryReport, 'stateOf'>;
  finalize(none: object): boolean;
  /** Opens a feed, and fails at its end. */
  feed(none: object): never;
  /** Is repeated with the `ids` until it waits for nothing. */
  remove(options: { readonly members: readonly string[]; readonly force: boolean }): {
    readonly ids: readonly NodeId[];
    readonly waitsFor: string | undefined;
  };
  /** Waits for messages, and confirms the messages `taken`. `poll` counts these calls of the subscriber. */
  receive(
    poll: Subscriber & {
      readonly poll: number;
      readonly stamp: string;
      readonly taken: readonly number[];
      readonly address?: string | undefined;
    },
  ): Delivery;
  /** Returns when the member has taken the message. */
  post(message: Subscriber & { readonly from: string; readonly base64: string }): null;
  /** Has no effect if the subscriber has polled again since. */
  unsubscribe(last: Subscriber & { readonly poll: number }): null;
}

export type Call<Method extends keyof Methods = keyof Methods> = {
  [Name in Method]: { readonly method: Name } & Parameters<Methods[Name]>[0];
}[Method];
export type ResultOf<Made extends Call> = ReturnType<Methods[Made['method']]>;
export type HubCall = Call<'receive' | 'post' | 'unsubscribe'>;

type Check = (value: unknown) => boolean;
const isText: Check = (value) => typeof value === 'string';
const isName: Check = (value) => typeof value === 'string' && value.length <= 256;
const subscriber = { topic: isName, member: isName };
const argumentsOf = new Map<unknown, Record<string, Check>>([
  ['recover', { dryRun: (value) => typeof value === 'boolean' }],
  [
    'receive',
    {
      ...subscriber,
      poll: Number.isSafeInteger,
      stamp: isName,
      taken: Array.isArray,
      address: (value = '') => isName(value),
    },
  ],
  [
    'remove',
    {
      members: (all) => Array.isArray(all) && all.length <= removalsMax && all.every(isName),
      force: (value) => typeof value === 'boolean',
    },
  ],
  ['post', { ...subscriber, from: isName, base64: isText }],
  ['unsubscribe', { ...subscriber, poll: Number.isSafeInteger }],
]);

export const encodeJson = (value: unknown): Buffer => Buffer.from(JSON.stringify(value ?? null));

export function decodeJson<Value>(body: Buffer, fields: Record<string, Check> = {}): Value {
  try {
    return checked(JSON.parse(body.toString()), fields);
  } catch (error) {
    throw error instanceof EngramError ? error : malformed('a body that is no JSON');
  }
}

/** A method of a later release passes, so that the node can say that it lacks it. */
export function decodeCall(body: Buffer): Call {
  const call = decodeJson<Call>(body, { method: isName });
  return checked(call, argumentsOf.get(call.method) ?? {});
}

export function decodeView(body: Buffer): View {
  const areNodes: Check = (nodes) => Array.isArray(nodes) && nodes.every((node) => isName(node?.id));
  const view = decodeJson<View>(body, {
    node: isName,
    version: Number.isInteger,
    nodes: areNodes,
    primaries: Array.isArray,
  });
  if (view.primaries.every((index) => Number.isInteger(index) && view.nodes[index])) return view;
  throw malformed('an unknown primary');
}

export type SentError = ReturnType<EngramError['toJSON']>;

/** Nobody knows what an unexpected error has left undone. */
export function sentError(error: unknown): SentError {
  if (error instanceof EngramError) return error.toJSON();
  return new EngramError('internal', String(error), { details: { indeterminate: true } }).toJSON();
}

export function receivedError({ code, message, hint, details }: SentError): EngramError {
  return new EngramError(Object.hasOwn(errorCodes, code) ? code : 'internal', message, { hint, details });
}

function checked<Value>(value: Value, fields: Record<string, Check>): Value {
  for (const [name, fits] of Object.entries(fields))
    if (!fits((value as Record<string, unknown> | null)?.[name])) throw malformed(`a message without a valid ${name}`);
  return value;
}
