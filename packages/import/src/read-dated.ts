/** Records of no known product, with `content` and `created_at`, as the table of an application has them. */
import { describeValue } from '@engram/kernel/internal/core';
import { tagsEffect } from './effects.js';
import { isObject, remark, resultOf, type Draft, type Entry, type Fields } from './entries.js';
import { fittingFields, keyOfColumn } from './fitting-fields.js';
import { rowIdOf } from './ids.js';
import { fittingTags, tagsIn, withoutEffects } from './tags.js';
import { localOf, readReleasedTime, readTime } from './times.js';

/** Whether a record has a field that Engram's format lacks, and none that only Engram's has. */
export function isDatedRecord(record: Fields): boolean {
  const has = (...keys: string[]): boolean => keys.some((key) => key in record);
  return has('created_at', 'createdAt', 'categories') && !has('when', 'memory_space', 'confidence', 'embedding');
}

/** @param record Has a text in `content`. */
export function* readDated(place: string, record: Fields): Generator<Entry> {
  const draft = yield* draftOf(place, record, false);
  const former = resultOf(draftOf(place, record, true));
  yield { ...draft, ...(former.id !== draft.id && { formers: [former] }) };
}

/** @param isReleased Whether the record is read as release 0.6.0 read it, in order to find what that has stored. */
function* draftOf(place: string, record: Fields, isReleased: boolean): Generator<Entry, Draft> {
  const { content, tags: ownTags, categories, ...rest } = record;
  const others = Object.fromEntries(Object.entries(rest).map(([name, value]) => [keyOfColumn(name), value]));
  yield remark("a record is not in Engram's format: created_at became its time, and other fields its metadata", place);
  const timeKey = 'created_at' in record ? 'created_at' : 'createdAt';
  const time = (isReleased ? readReleasedTime : readTime)(record[timeKey]);
  if (time.kind === 'time') {
    delete others[timeKey];
    if (time.assumption !== undefined) yield remark(time.assumption, place);
  } else if (record[timeKey])
    yield remark(
      `${timeKey} is not a clear time, so it is only kept in the metadata`,
      `${place}: ${describeValue(record[timeKey])}`,
    );
  const given = isObject(others['metadata']) ? others['metadata'] : undefined;
  if (given !== undefined && Object.keys(given).every((key) => !(key in others))) {
    delete others['metadata'];
    Object.assign(others, given);
  }
  const own = yield* tagsIn(place, 'tags', ownTags);
  const labelled = yield* tagsIn(place, 'categories', categories);
  const all = yield* fittingTags(place, [...own, ...labelled]);
  const { tags, labels } = yield* withoutEffects(place, all, isReleased ? all : own);
  if (own.length > 0) yield remark(tagsEffect, place);
  const fields = { content, tags, ...(time.kind === 'time' && { when: time.iso }), metadata: others };
  // A label that is no tag still tells two records apart.
  const id = rowIdOf(tags.length === all.length ? fields : { ...fields, metadata: { ...others, categories } });
  const localTimes = time.kind === 'time' ? { when: localOf(time) } : {};
  return { kind: 'draft', place, fields: yield* fittingFields(place, fields), id, isDerived: true, labels, localTimes };
}
