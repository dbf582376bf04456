/** Adds to the records of a file what the import records of their origin, and says what effects their fields have. */
import { originKeys } from '@engram/api/origins';
import { placeMetadata } from '../agents/place-marks.js';
import { idEffect, lastingEffectsOf, spaceEffect } from './effects.js';
import { isObject, keyIn, remark, type Draft, type Entry } from './entries.js';

/** Repetitions are reported among this many records. */
const trackedMax = 250_000;

/**
 * @param marks See `marksOfPlace`.
 * @param space Where every memory goes, whatever it says.
 */
export async function* announced(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  marks: readonly string[],
  space: string | undefined,
): AsyncGenerator<Entry> {
  const seen = new Set<string>();
  for await (const entry of entries) {
    // An export is Engram's own, and is restored as it was.
    if (entry.kind !== 'draft' || entry.storedAt !== undefined) {
      yield entry;
      continue;
    }
    const { place, fields, id, isDerived } = entry;
    const ownSpace = space === undefined ? fields['memory_space'] : undefined;
    for (const effect of lastingEffectsOf(fields)) yield remark(effect, place);
    if (!isDerived) yield remark(idEffect, place);
    if (ownSpace !== undefined) yield remark(spaceEffect, place);
    if (isDerived && keyIn(fields) === undefined) {
      const name = `${String(ownSpace)} ${String(id)}`;
      if (seen.has(name))
        yield remark('a record that repeats an earlier one is stored once; an id of its own keeps it apart', place);
      else if (seen.size < trackedMax) seen.add(name);
    }
    yield withOrigin(entry, marks);
  }
}

function withOrigin(draft: Draft, marks: readonly string[]): Draft {
  const { fields, labels = [] } = draft;
  const { tags, metadata = {} } = fields;
  if (!isObject(metadata)) return draft;
  const added = { ...placeMetadata(marks, tags, metadata), ...(labels.length > 0 && { [originKeys.labels]: labels }) };
  if (Object.keys(added).length === 0) return draft;
  return { ...draft, fields: { ...fields, metadata: { ...metadata, ...added } }, bareFields: fields };
}
