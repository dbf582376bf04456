/** Finds the records in a JSON value, and gives each to the reader of its product. */
import { indexOfName } from './columns.js';
import { failure, isObject, isText, remark, type Draft, type Entry, type Fields } from './entries.js';
import { fitsMetadata } from './fitting-fields.js';
import type { Parsed } from './json-values.js';
import { withNestedTextNoted } from './nested-text.js';
import { isDatedRecord, readDated } from './read-dated.js';
import { isEngramRecord, readEngram } from './read-engram.js';
import {
  hasAllNamed,
  hasEngramForm,
  hasMainText,
  hasText,
  mayBeNested,
  readAsRow,
  readWithOtherFields,
} from './read-foreign.js';
import { isGraphRecord, readGraph } from './read-graph.js';
import { isMem0Record, missingPages, noScope, readMem0, scopeOf, type Mem0Scope } from './read-mem0.js';
import { isSessionTag } from './tags.js';

export type JsonForm = 'engram' | 'server-memory' | 'mem0';

export interface Reading {
  /** The form of records that do not show their own. */
  readonly form: JsonForm;
  /** Whether the user has named the form, which then holds for every record. */
  readonly isNamed: boolean;
  /** The fields that the user has named for the text. */
  readonly textNames?: readonly string[] | undefined;
}

/** The keys under which documents list their records. */
const memoryLists = ['results', 'memories', 'data', 'items'];
const graphLists = ['entities', 'relations', 'relationships', 'nodes', 'edges'];
export const listKeys = [...memoryLists, ...graphLists];
/** The first items of a list show whether it has records. */
const sampleSize = 20;

/** The forms of the records in a value. Empty if it has no record of a known form. */
export function formsIn(value: unknown): readonly JsonForm[] {
  if (Array.isArray(value)) return value.flatMap(formsIn);
  if (!isObject(value)) return [];
  const form = formOf(value);
  return form === undefined ? knownListsOf(value).flatMap((key) => formsIn(value[key])) : [form];
}

/** Whether a value lists records. It may have a text of its own too. */
export function isList(value: unknown, reading: Reading): boolean {
  if (Array.isArray(value)) return value.some((item) => isObject(item) || isList(item, reading));
  return isObject(value) && formOf(value) === undefined && listsOf(value, reading).length > 0;
}

/** Whether a value is a record that can be read, or has one. */
export function hasRecords(value: unknown, reading: Reading): boolean {
  if (Array.isArray(value)) return value.slice(0, sampleSize).some((item) => hasRecords(item, reading));
  if (!isObject(value)) return false;
  return formOf(value) !== undefined || hasText(value, reading.textNames) || readableListsOf(value, reading).length > 0;
}

/** @param place Of the value. Empty if it is the whole file. */
export function* readValue(place: string, parsed: Parsed, reading: Reading): Generator<Entry> {
  if (!isList(parsed.value, reading)) return yield* readRecord(place, parsed, reading, noScope);
  let count = 0;
  const nextPlace = (): string => `${place === '' ? '' : `${place}, `}record ${++count}`;
  function* readList({ value, rounded }: Parsed, how: Reading, scope: Mem0Scope, isItem = false): Generator<Entry> {
    const child = (key: string | number): Parsed => ({
      value: (value as Fields)[key],
      rounded: (rounded as Fields)[key],
    });
    if (Array.isArray(value)) {
      for (const index of value.keys())
        yield* isList(value[index], how)
          ? readList(child(index), how, scope, true)
          : readRecord(nextPlace(), child(index), how, scope);
      return;
    }
    const document = value as Fields;
    const lists = listsOf(document, how);
    const inner = 'scope' in document || 'user' in document ? scopeOf(document) : scope;
    const own = without(document, [...lists, ...Object.keys(document).filter((key) => isUsedAsScope(key, document))]);
    // The message of a response is no text.
    const isRecord = hasText(isItem || how.textNames !== undefined ? own : without(own, ['message']), how.textNames);
    if (isRecord) yield* withNestedTextNoted(own, readOwnText(nextPlace(), own, document, how));
    for (const key of lists) {
      const list = document[key];
      const isGraph = graphLists.includes(key) && how.textNames === undefined && !hasOnlyForeignRecords(list, how);
      yield* readList(child(key), isGraph ? { form: 'server-memory', isNamed: true } : how, inner);
      if (!isGraph && Array.isArray(list)) yield* missingPages(document, list.length);
    }
    for (const [key, other] of Object.entries(isRecord ? {} : own))
      if (hasContent(key, other)) yield remark(`${JSON.stringify(key)} of the document was left out`);
  }
  yield* readList(parsed, reading, noScope);
}

/** Release 0.8.0 has stored a record with its separate lists, and so under another id. That memory stands for the record. */
function* readOwnText(place: string, own: Fields, whole: Fields, reading: Reading): Generator<Entry> {
  const entries = readAsRow(place, own, reading.textNames);
  if (separateListsOf(whole, reading).every((key) => key in own)) return yield* entries;
  const formers = [...readAsRow(place, whole, reading.textNames)]
    .filter((entry) => entry.kind === 'draft')
    .map(asFormer);
  for (const entry of entries) yield entry.kind === 'draft' ? { ...entry, formers } : entry;
}

/** With a key that may not read, it is stored in place of the record, so it has no tag that only an export may set. */
function asFormer(draft: Draft): Draft {
  const tags = (draft.fields['tags'] as string[]).filter((tag) => !isSessionTag(tag));
  return { ...draft, fields: { ...draft.fields, ...draft.released, tags } };
}

function without(record: Fields, keys: readonly string[]): Fields {
  return Object.fromEntries(Object.entries(record).filter(([key]) => !keys.includes(key)));
}

function* readRecord(place: string, { value, rounded }: Parsed, reading: Reading, scope: Mem0Scope): Generator<Entry> {
  if (!isObject(value)) return yield failure(place, 'is not a JSON object');
  if (value !== rounded && JSON.stringify(value) !== JSON.stringify(rounded))
    yield remark('an integer that a JSON number would round is kept as a string', place);
  const form = reading.isNamed ? reading.form : (formOf(value) ?? reading.form);
  if (reading.textNames !== undefined) yield* withNestedTextNoted(value, readAsRow(place, value, reading.textNames));
  else if (form === 'mem0') yield* readMem0(place, value, rounded as Fields, scope, reading.isNamed);
  else if (form === 'server-memory') yield* readGraph(place, value);
  else if (typeof value['content'] === 'string' && hasEngramForm(value))
    yield { ...readEngram(place, value, rounded as Fields), isRequest: true };
  else yield* withNestedTextNoted(value, readForeign(place, value, reading));
}

function readForeign(place: string, record: Fields, { isNamed }: Reading): Generator<Entry> {
  if (!isText(record['content'])) return readAsRow(place, record);
  return !isNamed && isDatedRecord(record) ? readDated(place, record) : readWithOtherFields(place, record);
}

function formOf(record: Fields): JsonForm | undefined {
  // Other products also have these types. The text of a graph is in its observations.
  const hasGraphType = record['type'] === 'entity' || record['type'] === 'relation';
  if (hasGraphType) return isText(record['content']) && !('observations' in record) ? 'engram' : 'server-memory';
  if (isMem0Record(record) && !isObject(record['memory'])) return 'mem0';
  if (isEngramRecord(record)) return 'engram';
  return isGraphRecord(record) ? 'server-memory' : undefined;
}

/** The keys of the lists of records in a document. None if it is a record itself. */
function listsOf(document: Fields, reading: Reading): readonly string[] {
  const known = knownListsOf(document);
  if (reading.textNames === undefined && formsIn(document).length > 0) return known;
  // The message of a response is no text.
  if (hasMainText(reading.textNames === undefined ? without(document, ['message']) : document, reading.textNames))
    return separateListsOf(document, reading);
  const readable = readableListsOf(document, reading);
  if (readable.length > 0) return readable;
  if (hasText(document, reading.textNames) && known.length === 0) return [];
  // Their records fail with the advice to name the fields of their text.
  return known.length > 0 ? known : Object.keys(document).filter((key) => isListOfObjects(document[key]));
}

/** The lists of a record whose items are memories of their own: they have the named fields, or are too many for one memory. */
function separateListsOf(record: Fields, { textNames }: Reading): readonly string[] {
  return Object.keys(record).filter((key) => {
    const list = record[key];
    if (!Array.isArray(list) || !list.every(isObject) || mayBeNested.test(key)) return false;
    if (textNames === undefined) return !fitsMetadata(list) && list.every((item) => hasText(item));
    const isNamed = textNames.some((name) => indexOfName([key], name.split('.')[0]!) === 0);
    return !isNamed && list.slice(0, sampleSize).some((item) => hasAllNamed(item, textNames));
  });
}

/** A list may be wrapped once more, as in `{"data": {"results": []}}`. */
function knownListsOf(document: Fields): readonly string[] {
  return Object.keys(document).filter((key) => {
    const list = document[key];
    if (key === 'metadata') return false;
    if (Array.isArray(list)) return listKeys.includes(key) || formsIn(list.slice(0, 1)).length > 0;
    return isObject(list) && formOf(list) === undefined && knownListsOf(list).length > 0;
  });
}

function readableListsOf(document: Fields, reading: Reading): readonly string[] {
  return Object.keys(document).filter((key) => {
    const list = document[key];
    if (key === 'metadata') return false;
    if (Array.isArray(list)) return hasRecords(list, reading);
    return isObject(list) && !hasMainText(list, reading.textNames) && readableListsOf(list, reading).length > 0;
  });
}

function isListOfObjects(value: unknown): boolean {
  return Array.isArray(value) && isObject(value[0]);
}

/** A response of GraphQL also has `nodes`. */
function hasOnlyForeignRecords(list: unknown, reading: Reading): boolean {
  return reading.form === 'engram' && formsIn(list).length === 0 && hasRecords(list, reading);
}

function isUsedAsScope(key: string, document: Fields): boolean {
  const { scope } = document;
  if (key === 'scope') return isObject(scope) && Object.keys(scope).every((name) => /(_id|Id)$/.test(name));
  const isBackup = isObject(document['user']) && 'user_id' in document['user'];
  return isBackup && ['user', 'apps', 'categories', 'memory_categories'].includes(key);
}

/** Counts, links and status words of a response are no content. */
function hasContent(key: string, value: unknown): boolean {
  if (typeof value === 'object') return Object.keys(value ?? {}).length > 0;
  return isText(value) && !/^(next|previous|status)$/.test(key) && value !== 'ok';
}
