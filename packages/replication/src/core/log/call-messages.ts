/**
 * The requests between the replicas of a log, and their responses, in JSON. Each carries the greeting of its sender. Further fields
 * are skipped, and a request of an unknown kind is refused by itself. See docs/design/protocols.md.
 */
import type { NodeId } from '@engram/kernel';
import { isClusterId, isVersionRange, type VersionRange } from '@engram/kernel/internal/core';
import { stageOf, type FormatStage } from './format-stage.js';
import type { ReplicaReport } from './replica-set.js';

/**
 * A connection begins with one request and its response, the report of the replica. After `stream` it carries
 * the messages of the shipping core. After a report with `staysOpen`, it carries further requests.
 * After the others, the caller closes it.
 */
export type Request =
  /** With `cursor`, the report has the position of that local cursor. A restarted primary sets `isResuming`. */
  | {
      readonly kind: 'report';
      readonly cursor?: string;
      readonly isResuming?: boolean;
      readonly wantsRoom?: boolean;
      readonly wantsTrimmable?: boolean;
      readonly staysOpen?: boolean;
    }
  | { readonly kind: 'stream' }
  /** The primary is closing: promote yourself. */
  | { readonly kind: 'take-over' }
  /** The connection goes on to carry a snapshot of the application. */
  | { readonly kind: 'snapshot' }
  /** Promise to refuse lower epochs. */
  | { readonly kind: 'fence'; readonly epoch: number }
  /** The candidate of this epoch is behind: become the interim primary. */
  | { readonly kind: 'ship'; readonly epoch: number };

/** What every request and response says about its sender. */
export interface Greeting {
  readonly versions: VersionRange;
  /** The largest entry that it takes. A replica of version 2 does not tell. */
  readonly entryBytesMax: number | undefined;
  readonly stage: FormatStage | undefined;
}

/** Which replicas of which log a request is between. */
export interface Parties {
  readonly from: NodeId;
  readonly to: NodeId;
  /** The names of all replicas, as a sorted list with commas. */
  readonly replicas: string;
  readonly logId: string | undefined;
}

export interface ReceivedRequest {
  readonly request: Request | { readonly kind: 'unknown'; readonly name: string } | { readonly kind: 'malformed' };
  /** Unchecked, so they must be compared with what this replica expects. */
  readonly parties: Parties;
  /** Undefined from a release before 0.8.0. */
  readonly greeting: Greeting | undefined;
}

export type Response =
  | { readonly kind: 'report'; readonly report: ReplicaReport; readonly staysOpen: boolean }
  /** A mismatch lasts until the options or the directory of a replica change. */
  | { readonly kind: 'refused'; readonly reason: string; readonly isMismatch: boolean };

export interface ReceivedResponse {
  readonly response: Response;
  /** Undefined from a release before 0.8.0, and in a refusal of version 2. */
  readonly greeting: Greeting | undefined;
}

/** The versions that this release speaks. */
export const logVersions: VersionRange = { min: 2, max: 3 };
/** A replica of version 2 tells no range, and refuses a request that lacks these fields. */
const ofVersion2 = { version: 2, isLegacy: false } as const;

type Fields = Readonly<Record<string, unknown>>;

export function encodeRequest(request: Request, parties: Parties, greeting: Greeting): string {
  return JSON.stringify({ ...request, ...parties, ...greeting, ...ofVersion2 });
}

export function decodeRequest(text: string): ReceivedRequest {
  const fields = fieldsOf(text);
  const { from, to, replicas, logId } = fields;
  const parties = { from, to, replicas, logId } as Parties;
  return { request: requestOf(fields), parties, greeting: greetingOf(fields) };
}

export function encodeResponse(response: Response, greeting: Greeting): string {
  const content =
    response.kind === 'report'
      ? { report: response.report, staysOpen: response.staysOpen }
      : { refused: response.reason, isMismatch: response.isMismatch };
  return JSON.stringify({ ...content, ...greeting, ...ofVersion2 });
}

/** A response that is malformed, or has the report of another replica than `from`, counts as a refusal. */
export function decodeResponse(text: string, from: NodeId): ReceivedResponse {
  const fields = fieldsOf(text);
  const { report, staysOpen, refused, isMismatch } = fields;
  const greeting = greetingOf(fields);
  if (isReport(report, from)) return { response: { kind: 'report', report, staysOpen: staysOpen === true }, greeting };
  const reason = typeof refused === 'string' ? refused : 'its response is malformed';
  return { response: { kind: 'refused', reason, isMismatch: isMismatch === true }, greeting };
}

function fieldsOf(text: string): Fields {
  try {
    return { ...JSON.parse(text) };
  } catch {
    return {};
  }
}

function requestOf(fields: Fields): ReceivedRequest['request'] {
  const { kind, epoch } = fields;
  switch (kind) {
    case 'report': {
      const { cursor, isResuming, wantsRoom, wantsTrimmable, staysOpen } = fields;
      return { kind, cursor, isResuming, wantsRoom, wantsTrimmable, staysOpen } as Request;
    }
    case 'stream':
    case 'take-over':
    case 'snapshot':
      return { kind };
    case 'fence':
    case 'ship':
      return isCount(epoch) ? { kind, epoch } : { kind: 'malformed' };
    default:
      return typeof kind === 'string' ? { kind: 'unknown', name: kind.slice(0, 64) } : { kind: 'malformed' };
  }
}

function greetingOf({
  versions,
  version = ofVersion2.version,
  isLegacy,
  entryBytesMax,
  stage,
}: Fields): Greeting | undefined {
  const onlyVersion = typeof isLegacy === 'boolean' ? { min: version, max: version } : undefined;
  const range = versions ?? onlyVersion;
  if (!isVersionRange(range)) return undefined;
  return {
    versions: { min: range.min, max: range.max },
    entryBytesMax: isCount(entryBytesMax) ? entryBytesMax : undefined,
    stage: stageOf(stage),
  };
}

const isCount = (value: unknown): value is number =>
  Number.isInteger(value) && Number(value) >= 0 && Number(value) < 2 ** 52;

function isReport(given: unknown, from: NodeId): given is ReplicaReport {
  const report = (given ?? {}) as Partial<ReplicaReport>;
  const { id, logId, promised, committed, position, trimmed = 0, cursor = 0, roomBytes = 0 } = report;
  const { trimmable = 0 } = report;
  const counts = [promised, committed, position?.epoch, position?.seq, trimmed, trimmable, cursor];
  return id === from && (logId === undefined || isClusterId(logId)) && counts.every(isCount) && roomBytes >= 0;
}
