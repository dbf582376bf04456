/** Files of other memory products, read as lines of our own format. */
import { splitLines, type SourceLine } from '../split-lines.js';
import { draftOf, readObject, type DraftLine } from './import-lines.js';
import { UsageError } from './failures.js';

export const importFormats = ['engram', 'server-memory', 'mem0'] as const;

export type ImportFormat = (typeof importFormats)[number];

export interface ImportSource {
  readonly format: ImportFormat;
  readonly lines: AsyncIterable<SourceLine>;
  /** A line can hold several memories. */
  readonly read: (line: SourceLine, space: string | undefined) => readonly DraftLine[];
}

/** Enough to see what a file is. */
const headBytes = 65_536;
/** A document has to be read as a whole, other than lines. */
const documentBytesMax = 64 * 1_048_576;

/** @throws UsageError for a document that is too long, or that has no list of memories */
export async function openFormat(
  source: AsyncIterable<Buffer | string>,
  given: ImportFormat | undefined,
  lineBytesMax: number,
): Promise<ImportSource> {
  const { head, whole } = await peek(source);
  const format = given ?? formatOf(head);
  const isDocument = format === 'mem0' && (/^\s*\[/.test(head) || !isObject(firstLine(head)) || hasList(head));
  return {
    format,
    lines: isDocument ? itemsOf(await readDocument(whole)) : splitLines(whole, lineBytesMax),
    read: readers[format],
  };
}

const readers: Readonly<Record<ImportFormat, ImportSource['read']>> = {
  engram: (line, space) => readObject(line, (said) => [draftOf(line, said, space)]),
  'server-memory': (line, space) => translated(line, space, memoriesOfGraph),
  mem0: (line, space) => translated(line, space, memoryOfMem0),
};

type Said = Readonly<Record<string, unknown>>;

/** @param translate Returns the reason if it cannot. */
function translated(
  line: SourceLine,
  space: string | undefined,
  translate: (said: Said) => readonly Said[] | string,
): readonly DraftLine[] {
  return readObject(line, (said) => {
    const found = translate(said);
    if (typeof found === 'string') return [{ kind: 'bad', number: line.number, reason: found }];
    return found.map((one) => draftOf(line, one, space));
  });
}

/** The file of the MCP server `server-memory`: entities with observations, and relations between them. */
function memoriesOfGraph(said: Said): readonly Said[] | string {
  const { type, name, entityType, observations, from, to, relationType } = said;
  if (type === 'entity') {
    if (typeof name !== 'string' || typeof entityType !== 'string' || !isTexts(observations))
      return 'is an entity without a name, a type or a list of observations';
    const tags = [...new Set([name, entityType])].filter((tag) => tag !== '');
    const texts =
      observations.length === 0 ? [`${name} (${entityType})`] : observations.map((text) => `${name}: ${text}`);
    return texts.map((content) => ({ content, tags }));
  }
  if (type !== 'relation') return 'is neither an entity nor a relation';
  if (typeof from !== 'string' || typeof to !== 'string' || typeof relationType !== 'string')
    return 'is a relation without its two ends or its type';
  const content = `${from} ${relationType.replaceAll('_', ' ')} ${to}`;
  return [{ content, tags: [...new Set([from, to])], metadata: { relation: relationType } }];
}

/** What `get_all` of mem0 returns. Fields that we have no place for stay in the metadata. */
function memoryOfMem0(said: Said): readonly Said[] | string {
  const { memory, categories, created_at: created, metadata, hash: _hash, score: _score, ...others } = said;
  if (typeof memory !== 'string') return 'has no text in `memory`';
  const when = typeof created === 'string' ? Date.parse(created) : Number.NaN;
  const kept = Object.fromEntries(Object.entries(others).filter(([, value]) => value !== null));
  const user = typeof kept['user_id'] === 'string' ? [kept['user_id']] : [];
  return [
    {
      content: memory,
      tags: [...new Set([...user, ...(isTexts(categories) ? categories : [])])],
      ...(!Number.isNaN(when) && { when: new Date(when).toISOString() }),
      metadata: { ...(isObject(metadata) ? metadata : {}), mem0: kept },
    },
  ];
}

function formatOf(head: string): ImportFormat {
  if (/^\s*\[/.test(head) || hasList(head)) return 'mem0';
  const first = firstLine(head);
  if (!isObject(first) || 'content' in first) return 'engram';
  if (first['type'] === 'entity' || first['type'] === 'relation') return 'server-memory';
  return 'memory' in first ? 'mem0' : 'engram';
}

/** The answers of mem0 have their memories in one of these, behind the numbers of pages. */
function hasList(head: string): boolean {
  return /^\s*\{[^[\]{}]*"(?:results|memories)"\s*:\s*\[/.test(head);
}

function firstLine(head: string): unknown {
  try {
    return JSON.parse(head.trimStart().split('\n', 1)[0]!);
  } catch {
    return undefined;
  }
}

function isObject(value: unknown): value is Said {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((one) => typeof one === 'string');
}

/** The beginning of a source, and the source with it. */
async function peek(
  source: AsyncIterable<Buffer | string>,
): Promise<{ readonly head: string; readonly whole: AsyncIterable<Buffer> }> {
  const rest = source[Symbol.asyncIterator]();
  const read: Buffer[] = [];
  let bytes = 0;
  while (bytes < headBytes) {
    const next = await rest.next();
    if (next.done === true) break;
    read.push(Buffer.from(next.value as Buffer));
    bytes += next.value.length;
  }
  async function* whole(): AsyncGenerator<Buffer> {
    try {
      yield* read.splice(0);
      for (let next = await rest.next(); next.done !== true; next = await rest.next())
        yield Buffer.from(next.value as Buffer);
    } finally {
      await rest.return?.();
    }
  }
  return {
    head: Buffer.concat(read)
      .toString('utf8')
      .replace(/^\uFEFF/, ''),
    whole: whole(),
  };
}

async function readDocument(source: AsyncIterable<Buffer>): Promise<readonly unknown[]> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    bytes += chunk.length;
    if (bytes > documentBytesMax)
      throw new UsageError(
        `the file is one JSON document of more than ${documentBytesMax / 1_048_576} MiB`,
        "Write each memory on a line of its own, for example with jq -c '.results[]'.",
      );
    chunks.push(chunk);
  }
  let document: unknown;
  try {
    document = JSON.parse(
      Buffer.concat(chunks)
        .toString('utf8')
        .replace(/^\uFEFF/, ''),
    );
  } catch (error) {
    throw new UsageError(`the file is not JSON: ${(error as Error).message}`, 'Export it again, or correct it.');
  }
  const list = isObject(document) ? (document['results'] ?? document['memories']) : document;
  if (Array.isArray(list)) return list;
  throw new UsageError(
    'the file has no list of memories',
    'It should be a list, or an object with a list in `results`.',
  );
}

async function* itemsOf(items: readonly unknown[]): AsyncGenerator<SourceLine> {
  let end = 0;
  for (const [index, item] of items.entries()) {
    const bytes = Buffer.from(JSON.stringify(item));
    end += bytes.length;
    yield { number: index + 1, end, bytes };
  }
}
