/** Finds the note that an edit has made of another one. */
import type { FileNote } from './entries.js';
import type { StoredNote } from './stored-notes.js';

/** Of the words of both texts together. The headings are left out, because all notes of a section share them. */
const sharedShareMin = 0.4;

export interface Predecessor {
  readonly note: StoredNote;
  /** False if the two texts merely share words. */
  readonly hasSameSubject: boolean;
}

/**
 * For each candidate that is an edit of a lost note, that note. The earlier of the lost notes choose first.
 *
 * @param others The further notes that the file has or had.
 */
export function predecessorsOf(
  candidates: readonly FileNote[],
  lost: readonly StoredNote[],
  others: readonly StoredNote[],
): Map<FileNote, Predecessor> {
  const found = new Map<FileNote, Predecessor>();
  for (const stored of lost) {
    let [best, bestShare]: [FileNote | undefined, number] = [undefined, sharedShareMin];
    for (const note of candidates) {
      const share = sharedShare(stored.text, textOf(note));
      if (share >= bestShare) [best, bestShare] = [note, share];
    }
    const edited = withOtherValue(stored, candidates, others);
    best = edited ?? best;
    if (best !== undefined && !found.has(best)) found.set(best, { note: stored, hasSameSubject: best === edited });
  }
  return found;
}

const textOf = ({ fields }: FileNote): string => String(fields['content']).slice(0, 200);

/** What a short note says of its subject: a number, or up to three words after a label. */
const values = [/\d+/g, /(?<=: |= ?)[^\s:]\S*(?<!:)(?: \S+(?<!:)){0,2}$/];

/** `Owner: Noor` shares too few words with `Owner: Kim`. It is the same note if no other one has that subject. */
function withOtherValue(
  stored: StoredNote,
  candidates: readonly FileNote[],
  others: readonly StoredNote[],
): FileNote | undefined {
  for (const value of values) {
    const subject = stored.text.replace(value, '');
    const hasSubject = (text: string): boolean => text.replace(value, '') === subject || text.startsWith(subject);
    if (subject === stored.text || others.some(({ text }) => hasSubject(text))) continue;
    const [only, ...more] = candidates.filter((note) => hasSubject(textOf(note)));
    if (only !== undefined && more.length === 0 && textOf(only).replace(value, '') === subject) return only;
  }
  return undefined;
}

function sharedShare(a: string, b: string): number {
  const label = a.slice(0, a.indexOf(': ') + 1);
  const wordsOf = (text: string) => new Set(text.toLowerCase().match(/[\p{L}\p{N}]+/gu));
  const skipped = b.startsWith(label) ? label.length : 0;
  const [own, other] = [wordsOf(a.slice(skipped)), wordsOf(b.slice(skipped))];
  const shared = [...own].filter((word) => other.has(word)).length;
  return shared / (own.size + other.size - shared);
}
