/** Knowledge graphs of the MCP server `server-memory` and its forks: entities with observations, and relations. */
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { literalIdOf } from './ids.js';
import { fittingTags, withoutEffects } from './tags.js';

const entityKeys = {
  name: ['name', 'entityName'],
  type: ['entityType', 'entity_type'],
  list: ['observations', 'contents'],
};
/** The last spellings are those of mem0. */
const relationKeys = {
  from: ['from', 'from_entity', 'source'],
  to: ['to', 'to_entity', 'target', 'destination'],
  type: ['relationType', 'relation_type', 'relationship', 'relation'],
};

export function isGraphRecord(record: Fields): boolean {
  return isMarker(record) || isEntity(record) || isRelation(record);
}

export function* readGraph(place: string, record: Fields): Generator<Entry> {
  if (isMarker(record)) return;
  if (isEntity(record)) yield* readEntity(place, record);
  else if (isRelation(record)) yield* readRelation(place, record);
  else yield failure(place, 'is neither an entity nor a relation');
}

/** The first line of each file of `mcp-knowledge-graph`. */
function isMarker({ type }: Fields): boolean {
  return type === '_aim';
}

function isEntity(record: Fields): boolean {
  const has = (keys: readonly string[]): boolean => pick(record, keys) !== undefined;
  return record['type'] === 'entity' || (has(entityKeys.name) && (has(entityKeys.list) || has(entityKeys.type)));
}

function isRelation(record: Fields): boolean {
  return record['type'] === 'relation' || Object.values(relationKeys).every((keys) => isText(pick(record, keys)));
}

function* readEntity(place: string, record: Fields): Generator<Entry> {
  const name = pick(record, entityKeys.name);
  const type = pick(record, entityKeys.type) ?? (record['type'] === 'entity' ? undefined : record['type']);
  const listed = [pick(record, entityKeys.list) ?? []].flat();
  const observations = listed.filter((one) => !isEmpty(one));
  if (typeof name !== 'string' || (typeof type !== 'string' && observations.length === 0))
    return yield failure(place, 'is an entity without a name, or without both a type and observations');
  const tags = yield* fittingTags(place, [name, type]);
  if (observations.length < listed.length) yield remark('an empty observation was left out', place);
  if (observations.length === 0) yield* draft(place, { content: `${name} (${type as string})`, tags });
  for (const observation of observations) {
    const textKey = ['content', 'text', 'observation'].find((key) => isObject(observation) && isText(observation[key]));
    const value: unknown = textKey === undefined ? observation : (observation as Fields)[textKey];
    yield* draft(place, { content: `${name}: ${typeof value === 'string' ? value : JSON.stringify(value)}`, tags });
    if (textKey !== undefined) yield* otherFields(place, 'an observation', observation as Fields, [textKey]);
  }
  const { type: typeKeys, ...otherKeys } = entityKeys;
  const typesRead = [...typeKeys, 'type'].filter(
    (key) => record[key] === 'entity' || (isText(type) && record[key] === type),
  );
  yield* otherFields(place, 'an entity', record, [...pickedKeys(record, otherKeys), ...typesRead]);
}

function isEmpty(observation: unknown): boolean {
  if (typeof observation === 'string') return !isText(observation);
  return typeof observation === 'object' && Object.values(observation ?? {}).every(isEmpty);
}

function* readRelation(place: string, record: Fields): Generator<Entry> {
  const [from, to, type] = Object.values(relationKeys).map((keys) => pick(record, keys));
  if (typeof from !== 'string' || typeof to !== 'string' || typeof type !== 'string')
    return yield failure(place, 'is a relation without its two ends or its type');
  const tags = yield* fittingTags(place, [from, to]);
  yield* draft(place, { content: `${from} ${type.replaceAll('_', ' ')} ${to}`, tags, metadata: { relation: type } });
  const read = pickedKeys(record, relationKeys);
  yield* otherFields(place, 'a relation', record, record['type'] === 'relation' ? [...read, 'type'] : read);
}

function* otherFields(place: string, what: string, record: Fields, read: readonly string[]): Generator<Entry> {
  for (const [key, value] of Object.entries(record))
    if (value !== null && !read.includes(key))
      yield remark(`the field ${JSON.stringify(key)} of ${what} was left out`, place);
}

/** The fields are built here in one order, so the literal id is the same for any spelling of the file. */
function* draft(place: string, fields: Fields & { readonly tags: readonly string[] }): Generator<Entry> {
  const { tags, labels } = yield* withoutEffects(place, fields.tags, []);
  const earlier = tags.length < fields.tags.length && { earlierFields: fields };
  yield {
    kind: 'draft',
    place,
    fields: { ...fields, tags },
    id: literalIdOf(fields),
    isDerived: true,
    labels,
    ...earlier,
  };
}

/** Of several spellings of one field, only the first is read. */
function pickedKeys(record: Fields, fields: Record<string, readonly string[]>): string[] {
  return Object.values(fields).flatMap((keys) => keys.filter((key) => record[key] === pick(record, keys)));
}

function pick(record: Fields, keys: readonly string[]): unknown {
  return keys.map((key) => record[key]).find((value) => value !== undefined && value !== null);
}
