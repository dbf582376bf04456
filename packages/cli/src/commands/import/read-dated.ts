/** Records of no known product, with `content` and `created_at`, as the table of an application has them. */
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { rowIdOf } from './ids.js';
import { fittingTags, splitTags } from './tags.js';
import { readTime, zoneAssumed } from './times.js';

/** Whether a record has a field that Engram's format lacks, and none that only Engram's has. */
export function isDatedRecord(record: Fields): boolean {
  const has = (...keys: string[]): boolean => keys.some((key) => key in record);
  return has('created_at', 'createdAt', 'categories') && !has('when', 'memory_space', 'confidence', 'embedding');
}

export function* readDated(place: string, record: Fields): Generator<Entry> {
  const { content, tags: ownTags, categories, ...others }: Record<string, unknown> = record;
  if (!isText(content)) return yield failure(place, 'has no text in `content`');
  yield remark("a record is not in Engram's format: created_at became its time, and other fields its metadata", place);
  const timeKey = 'created_at' in record ? 'created_at' : 'createdAt';
  const time = readTime(record[timeKey]);
  if (time.kind === 'time') {
    delete others[timeKey];
    if (time.has === 'clock') yield remark(zoneAssumed, place);
  } else if (record[timeKey]) yield remark(`${timeKey} is not a clear time, so it is only kept in the metadata`, place);
  const given = isObject(others['metadata']) ? others['metadata'] : undefined;
  if (given !== undefined && Object.keys(given).every((key) => !(key in others))) {
    delete others['metadata'];
    Object.assign(others, given);
  }
  const tags = yield* fittingTags(place, [...splitTags(ownTags), ...splitTags(categories)]);
  const fields = { content, tags, ...(time.kind === 'time' && { when: time.iso }), metadata: others };
  yield { kind: 'draft', place, fields, id: rowIdOf(fields), isDerived: true };
}
