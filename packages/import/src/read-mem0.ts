/** Memories of mem0: from its Python and TypeScript clients, its command line, and OpenMemory. */
import { describeValue } from '@engram/kernel/internal/core';
import { metadataKeys } from '@engram/memory/internal/choices';
import { expiredEffect, tagsEffect } from './effects.js';
import { failure, isObject, isText, remark, type Entry, type Fields } from './entries.js';
import { literalIdOf, mem0IdOf } from './ids.js';
import { hasExpired } from './lifetimes.js';
import { isDatedRecord } from './read-dated.js';
import { fittingTags, splitTags, tagsIn, withoutEffects } from './tags.js';
import { localOf, readTime, type Time } from './times.js';

/** What a response says about all of its memories. */
export interface Mem0Scope {
  /** Fields that a memory has unless it has its own. */
  readonly owners: Fields;
  /** A backup of OpenMemory refers to these by id. */
  readonly names: ReadonlyMap<unknown, unknown>;
}

export const noScope: Mem0Scope = { owners: {}, names: new Map() };

const ownerFields = ['user_id', 'agent_id', 'app_id', 'run_id', 'owner'];

/** What mem0 writes of a memory. It keeps the fields of an application in `metadata`. */
const mem0Fields = new Set([
  ...ownerFields,
  ...'id memory data hash metadata categories tags score score_breakdown event messages input'.split(' '),
  ...'created_at updated_at deleted_at expiration_date immutable structured_attributes memory_type'.split(' '),
  ...'actor_id role attributed_to session_id organization replaced_by synthesized lifecycle_state text_lemmatized'.split(
    ' ',
  ),
]);

/** A record of another product is unlikely to have all fields of one of these. */
const marks = [
  ['user_id'],
  ['agent_id'],
  ['app_id'],
  ['run_id'],
  ['hash'],
  ['owner', 'organization'],
  ['id', 'created_at'],
];

export function isMem0Record(record: Fields): boolean {
  if (!('content' in record)) return 'memory' in record || textOf(record) !== undefined;
  const has = (...keys: string[]): boolean => keys.some((key) => key in record);
  // Only OpenMemory calls the text `content`.
  const isOfOpenMemory =
    has('app_name', 'metadata_', 'category_ids') ||
    (has('user_id', 'app_id') && has('categories', 'state')) ||
    (has('categories') && has('state'));
  return isOfOpenMemory && isDatedRecord(record);
}

export function scopeOf({ scope, user, apps, categories }: Fields): Mem0Scope {
  const named = [user, apps, categories].flat().filter(isObject);
  const owners = Object.entries(isObject(scope) ? snakeCased(scope) : {}).filter(([key]) => key.endsWith('_id'));
  return {
    owners: Object.fromEntries(owners),
    names: new Map(named.filter(({ id }) => isText(id)).map(({ id, user_id: userId, name }) => [id, userId ?? name])),
  };
}

/** Says so if a response is one page of several. */
export function* missingPages(response: Fields, listed: number): Generator<Entry> {
  const total = response['count'] ?? response['total'];
  const hasMore = typeof total === 'number' && total > listed;
  if (hasMore || isText(response['next']))
    yield remark(`this is one page${hasMore ? ` of ${total} memories` : ' of more'}; import the other pages too`);
  else if (listed === 20 && total === undefined && 'results' in response)
    yield remark('get_all() of mem0 returns 20 memories unless top_k is given; there may be more');
}

/**
 * @param rounded The record as `JSON.parse` reads it, which is what its literal id is made of.
 * @param isNamed Whether the user has said that the file is of mem0.
 */
export function* readMem0(
  place: string,
  record: Fields,
  rounded: Fields,
  scope: Mem0Scope,
  isNamed: boolean,
): Generator<Entry> {
  const content = textOf(record);
  if (content === undefined) return yield failure(place, 'has no text in `memory`');
  const given = { ...scope.owners, ...snakeCased(record) };
  if (given['state'] === 'deleted' || given['event'] === 'DELETE')
    return yield remark('a memory that was deleted there was left out', place);
  const { categories, category_ids: categoryIds, tags: ownTags, metadata_: openMetadata, ...rest } = given;
  const { metadata: ownMetadata = openMetadata, memory: _text, hash: _hash, score: _score, ...mem0 } = rest;
  for (const key of ['content', 'data']) if (mem0[key] === content) delete mem0[key];
  for (const key of ['user_id', 'app_id']) if (scope.names.has(mem0[key])) mem0[key] = scope.names.get(mem0[key]);
  const own = yield* tagsIn(place, 'tags', ownTags);
  const all = yield* fittingTags(place, [
    ...[mem0['user_id'], mem0['agent_id']].map((id) => (typeof id === 'number' ? String(id) : id)),
    ...(yield* categoriesIn(place, categories)),
    ...splitTags(categoryIds).map((id) => scope.names.get(id)),
    ...own,
  ]);
  const { tags, labels } = yield* withoutEffects(place, all, own);
  if (own.length > 0) yield remark(tagsEffect, place);
  const when = yield* timeOf(place, mem0, 'created_at');
  if (when !== undefined) delete mem0['created_at'];
  const expiry = yield* timeOf(place, mem0, 'expiration_date');
  // mem0 keeps a memory until the end of that day in UTC.
  const expiresAt = expiry?.has === 'date' ? `${expiry.iso.slice(0, 10)}T23:59:59.999Z` : expiry?.iso;
  const localExpiry = expiry === undefined || expiry.has === 'date' ? expiresAt : localOf(expiry);
  const mayExpire = isNamed || isWrittenByMem0(given);
  if (mayExpire && hasExpired(localExpiry)) {
    yield remark(expiredEffect, place);
    return yield { kind: 'expired' };
  }
  if (!mayExpire && expiresAt !== undefined)
    yield remark(
      'expiration_date is only kept in the metadata; with --from mem0, a memory expires at that time',
      place,
    );
  if (ownMetadata !== undefined && !isObject(ownMetadata)) mem0['metadata'] = ownMetadata;
  if (openMetadata !== undefined && openMetadata !== ownMetadata) mem0['metadata_'] = openMetadata;
  const metadata = { ...(isObject(ownMetadata) && ownMetadata), mem0 };
  const expiring = { ...metadata, ...(expiresAt !== undefined && { [metadataKeys.expiresAt]: expiresAt }) };
  const fields = {
    content,
    tags,
    ...(when !== undefined && { when: when.iso }),
    metadata: mayExpire ? expiring : metadata,
  };
  const hadEffects = tags.length < all.length || (!mayExpire && expiresAt !== undefined);
  yield {
    kind: 'draft',
    place,
    fields,
    labels,
    ...(mem0['user_id'] !== undefined && { user: userOf(mem0['user_id']) }),
    localTimes: { when: when && localOf(when), expires: mayExpire ? localExpiry : undefined },
    ...(hadEffects && { earlierFields: { ...fields, tags: all, metadata: expiring } }),
    id: mem0IdOf(content, metadata),
    isDerived: true,
    literalId: literalIdOf(literalFields(rounded)),
  };
}

/** OpenMemory has an object for each. */
function* categoriesIn(place: string, categories: unknown): Generator<Entry, readonly unknown[]> {
  if (!Array.isArray(categories)) return yield* tagsIn(place, 'categories', categories);
  const keys = categories.filter(isObject).flatMap((category) => Object.keys(category));
  if (keys.some((key) => !/^(id|name|\w+_at)$/.test(key)))
    yield remark('what categories have besides their names was left out', place);
  return categories.map((category) => (isObject(category) ? category['name'] : category));
}

const userOf = (id: unknown): string => (typeof id === 'string' ? id : JSON.stringify(id));

/** A list of computers also has `memory` and `expiration_date`, and its records must not expire. */
function isWrittenByMem0(record: Fields): boolean {
  const hasMark = marks.some((keys) => keys.every((key) => key in record));
  return hasMark && Object.keys(record).every((key) => mem0Fields.has(key));
}

/** `data` has the text in a payload of the vector store, and in some responses to `add`. */
function textOf({ memory, content, data, hash }: Fields): string | undefined {
  return [memory, content, isObject(data) ? data['memory'] : hash && data].find(isText);
}

/** The TypeScript clients write `userId` for `user_id`. Null stands for an absent field. */
function snakeCased(record: Fields): Record<string, unknown> {
  const snake = (key: string): string => key.replace(/(?<=[a-z])[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
  const entries = Object.entries(record).filter(([, value]) => value !== null && value !== '');
  return Object.fromEntries(entries.map(([key, value]) => [snake(key), value]));
}

function* timeOf(place: string, mem0: Fields, key: string): Generator<Entry, Time | undefined> {
  if (mem0[key] === undefined) return undefined;
  const time = readTime(mem0[key]);
  if (time.kind !== 'time') {
    const where = `${place}, ${describeValue(mem0[key])}`;
    yield remark(`${key} is not a clear time, so it is only kept in the metadata`, where);
    return undefined;
  }
  if (time.assumption !== undefined) yield remark(time.assumption, place);
  return time;
}

/** The memory that Engram 0.1 made of a record. Only its hash is used, so this must stay as it is. */
function literalFields(record: Fields): Fields {
  const { memory, categories, created_at: created, metadata, hash: _hash, score: _score, ...others } = record;
  const whenMs = typeof created === 'string' ? Date.parse(created) : Number.NaN;
  const mem0 = Object.fromEntries(Object.entries(others).filter(([, value]) => value !== null));
  const user = typeof mem0['user_id'] === 'string' ? [mem0['user_id']] : [];
  const areTexts = Array.isArray(categories) && categories.every((one) => typeof one === 'string');
  return {
    content: memory,
    tags: [...new Set([...user, ...(areTexts ? categories : [])])],
    ...(!Number.isNaN(whenMs) && { when: new Date(whenMs).toISOString() }),
    metadata: { ...(isObject(metadata) && metadata), mem0 },
  };
}
