import type { Instant } from '@engram/kernel';
import { encodeMessage, encodePart, type Part } from './gossip-messages.js';
import { plainTree } from './map-trees.js';
import type { Reading } from './shared-time.js';

/** What a map says about itself to a peer that opens or closes. */
export interface Offer {
  /** Names this start of the map. */
  readonly id: string;
  /** Its first tree, which tells the kinds of maps apart. */
  readonly tree: string;
  readonly phase: 'opening' | 'open' | 'closing';
  /** For a map that is opening, whether its file had records. */
  readonly hasRecords: boolean;
  /** Set if it is opening and may get content: the number of other openers between it and that content. */
  readonly distance?: number | undefined;
  /** The `at` of the question. */
  readonly askedAt?: Instant | undefined;
  /** A release before 0.9.0 sends none, and is refused for that. */
  readonly clock?: Reading | undefined;
}

/** Asks for an offer. */
export interface Ask {
  readonly isOpening: boolean;
  /** The monotonic clock of the sender. */
  readonly at?: Instant;
  /** Set by a map that is open, and asks only for the time. With `news`, its own has changed, and the receiver asks too. */
  readonly forTime?: 'routine' | 'news';
}

/** The messages with which a map gets its content when it opens, and hands it over when it closes. */
export type CopyMessage =
  | ({ readonly kind: 'ask' } & Ask)
  | ({ readonly kind: 'offer' } & Offer)
  /** Asks for a page of all records. `stream` is the id of the asking map. */
  | { readonly kind: 'read'; readonly stream: string; readonly page: number }
  /** The next two parts have the records. */
  | { readonly kind: 'page'; readonly stream: string; readonly page: number; readonly isLast: boolean }
  /** The other parts are those of a comparison, and are answered in every phase. */
  | { readonly kind: 'walk' };

/** Like a route, such a message begins with what looks like the root of a tree that no map has. */
const copyTree = 'copy';

export function encodeCopy(message: CopyMessage, parts: readonly Part[] = []): Uint8Array {
  return encodeMessage([textPart(JSON.stringify(message)), ...parts].map(encodePart));
}

export const textPart = (text: string): Part => ({ kind: 'root', tree: copyTree, root: text });

/** Roots that no tree has, so that a comparison responds with the top of each tree. */
export const probesOf = (trees: readonly string[]): readonly Part[] =>
  trees.map((tree) => ({ kind: 'root', tree, root: '' }));

/** A release before 0.7.0 knows no `ask`, and responds to the two probes. Later ones ignore them. */
export const encodeAsk = (isOpening: boolean, at: Instant): Uint8Array =>
  encodeCopy({ kind: 'ask', isOpening, at }, probesOf([plainTree, plainTree]));

/** Whether this is the response to the probes of an `ask`. No comparison or walk describes the top of a tree twice. */
export const showsOldRelease = (parts: readonly Part[]): boolean =>
  parts.length === 2 && parts.every((part) => part.tree === plainTree && 'node' in part && part.node.level === 0);

/** Undefined for any other part. */
export function copyMessageOf(part: Part | undefined): CopyMessage | undefined {
  if (part?.kind !== 'root' || part.tree !== copyTree) return undefined;
  try {
    const message = JSON.parse(part.root) as CopyMessage;
    return isValid(message) ? message : undefined;
  } catch {
    return undefined;
  }
}

function isValid(message: CopyMessage): boolean {
  switch (message.kind) {
    case 'ask':
    case 'walk':
      return true;
    case 'offer':
      if (message.clock !== undefined && !isReading(message.clock)) return false;
      return typeof message.id === 'string' && typeof message.tree === 'string' && typeof message.phase === 'string';
    case 'read':
    case 'page':
      return typeof message.stream === 'string' && Number.isSafeInteger(message.page);
    default:
      return false;
  }
}

/** The time of a map must fit into a stamp. */
function isReading(clock: unknown): boolean {
  if (!Array.isArray(clock) || clock.length !== 4 || !clock.every(Number.isSafeInteger)) return false;
  const [wallMs, offsetMs] = clock as unknown as Reading;
  return [wallMs, wallMs + offsetMs].every((ms) => ms >= 0 && ms < 2 ** 46);
}
