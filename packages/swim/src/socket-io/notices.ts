/** Lines that serve to find out whether messages were lost. A receiver skips the kinds and fields that it does not know. */
import { encodeLine } from './lines.js';

/** The last message that a process has got from one process of another member. */
export interface LastHeard {
  /** As in the batches of that process. */
  readonly sender: number;
  readonly seq: number;
  readonly msAgo: number;
}

/** What a process has got from `member`, which it has seen go. */
export interface Report {
  readonly member: string;
  readonly heard: readonly LastHeard[];
  /** For so long the process has kept up with `member`. Absent if it cannot tell. */
  readonly keptUpMs?: number | undefined;
}

export type Notice =
  /** Stands in the place of lines that the sender has dropped. */
  | { readonly kind: 'gap' }
  /** The sender did not know the receiver until now, and the last line that it will not send was emitted so long ago. */
  | { readonly kind: 'met'; readonly emittedMsAgo: number }
  /** The sender could not reach the receiver for so long. It has kept its own lines, but others may have ended meanwhile. */
  | { readonly kind: 'was-away'; readonly awayMs: number }
  /** The sender ends without having reached `member`, and asks the receiver to tell it. */
  | { readonly kind: 'missed-by'; readonly member: string }
  | ({ readonly kind: 'report' } & Report)
  /** The sender has stalled. The receiver responds with `caught-up`, which follows all the lines that have waited meanwhile. */
  | { readonly kind: 'stalled'; readonly stall: number }
  | { readonly kind: 'caught-up'; readonly stall: number };

export const encodeNotice = (notice: Notice): Buffer => encodeLine({ notice });
