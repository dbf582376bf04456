/** Finds the note that an edit has made of another one. */
import type { FileNote } from './entries.js';
import type { StoredNote } from './stored-notes.js';

/** Of the words of both texts together. The headings are left out, because all notes of a section share them. */
const sharedShareMin = 0.4;

/** For each candidate that is an edit of a lost note, that note. The earlier of the lost notes choose first. */
export function predecessorsOf(
  candidates: readonly FileNote[],
  lost: readonly StoredNote[],
): Map<FileNote, StoredNote> {
  const found = new Map<FileNote, StoredNote>();
  for (const stored of lost) {
    let [best, bestShare]: [FileNote | undefined, number] = [undefined, sharedShareMin];
    for (const note of candidates) {
      const share = sharedShare(stored.text, String(note.fields['content']).slice(0, 200));
      if (share >= bestShare) [best, bestShare] = [note, share];
    }
    if (best !== undefined && !found.has(best)) found.set(best, stored);
  }
  return found;
}

function sharedShare(a: string, b: string): number {
  const label = a.slice(0, a.indexOf(': ') + 1);
  const wordsOf = (text: string) => new Set(text.toLowerCase().match(/[\p{L}\p{N}]+/gu));
  const skipped = b.startsWith(label) ? label.length : 0;
  const [own, other] = [wordsOf(a.slice(skipped)), wordsOf(b.slice(skipped))];
  const shared = [...own].filter((word) => other.has(word)).length;
  return shared / (own.size + other.size - shared);
}
