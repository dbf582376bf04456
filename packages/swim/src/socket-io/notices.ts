/** Lines that say that messages were lost. They look like replies to no question, which is how release 0.9.0 sends and reads them. */
import { encodeLine } from './lines.js';

export type Notice =
  /** Stands in the place of lines that the sender has dropped. */
  | { readonly kind: 'gap' }
  /** The sender did not know the receiver until now, and the last line that it will not send was emitted so long ago. */
  | { readonly kind: 'met'; readonly emittedMsAgo: number }
  /** The sender could not reach the receiver for so long. It has kept its own lines, but others may have ended meanwhile. */
  | { readonly kind: 'was-away'; readonly awayMs: number }
  /** The sender ends without having reached `member`, and asks the receiver to tell it. */
  | { readonly kind: 'missed-by'; readonly member: string };

export const encodeNotice = (notice: Notice): Buffer => encodeLine({ replyTo: -1, notice });
