/** Splits a JSON Lines file into chunks of drafts. Holds at most one chunk and one line in memory. */
import { createHash } from 'node:crypto';
import type { SourceLine } from '../split-lines.js';

export interface ChunkBounds {
  readonly lines: number;
  readonly bytes: number;
}

/** A line that can be sent, or the reason why it cannot. */
export type DraftLine =
  | {
      readonly kind: 'draft';
      readonly number: number;
      readonly json: string;
      /** When it was stored before it was exported. */
      readonly storedAt?: string;
    }
  | { readonly kind: 'bad'; readonly number: number; readonly reason: string };

export interface Chunk {
  readonly drafts: readonly Extract<DraftLine, { kind: 'draft' }>[];
  readonly bad: readonly Extract<DraftLine, { kind: 'bad' }>[];
  /** How much of the file was read, in bytes. */
  readonly end: number;
}

/** Groups drafts for sending. */
export async function* chunkDrafts(
  lines: AsyncIterable<SourceLine>,
  read: (line: SourceLine) => readonly DraftLine[],
  bounds: ChunkBounds,
): AsyncGenerator<Chunk> {
  let drafts: Chunk['drafts'][number][] = [];
  let bad: Chunk['bad'][number][] = [];
  let bytes = 0;
  let end = 0;
  for await (const line of lines) {
    end = line.end;
    for (const draft of read(line)) {
      if (draft.kind === 'draft') drafts.push(draft);
      else bad.push(draft);
      bytes += draft.kind === 'draft' ? draft.json.length : 0;
      if (drafts.length + bad.length < bounds.lines && bytes < bounds.bytes) continue;
      yield { drafts, bad, end };
      [drafts, bad, bytes] = [[], [], 0];
    }
  }
  if (drafts.length + bad.length > 0) yield { drafts, bad, end };
}

/** Reads a line as an object, or says why it is none. */
export function readObject(
  { number, bytes }: SourceLine,
  use: (said: Readonly<Record<string, unknown>>) => readonly DraftLine[],
): readonly DraftLine[] {
  const bad = (reason: string): readonly DraftLine[] => [{ kind: 'bad', number, reason }];
  if (bytes === undefined) return bad('is longer than a line may be');
  let value: unknown;
  try {
    value = JSON.parse(utf8.decode(bytes));
  } catch (error) {
    return bad(error instanceof SyntaxError ? `is not JSON: ${error.message}` : 'is not UTF-8');
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return bad('is not a JSON object');
  return use(value as Record<string, unknown>);
}

/**
 * A memory without an id gets one that is derived from its content. Importing the same file again, or the rest of it after an
 * interruption, therefore stores nothing twice.
 */
export function draftOf(
  { number }: Pick<SourceLine, 'number'>,
  said: Readonly<Record<string, unknown>>,
  space: string | undefined,
): DraftLine {
  // An export contains fields that the server adds to a memory. The server sets them again.
  const { stored_at: storedAt, durability: _durability, superseded: _mark, ...draft } = said;
  const id = draft['id'] ?? idOf(draft);
  return {
    kind: 'draft',
    number,
    json: JSON.stringify({ ...draft, id, ...(space === undefined ? {} : { memory_space: space }) }),
    ...(typeof storedAt === 'string' && { storedAt }),
  };
}

const utf8 = new TextDecoder('utf-8', { fatal: true });

/** Lines with equal content get the same id. The space is left out, because ids are unique per space only. */
function idOf({ memory_space: _space, ...said }: Record<string, unknown>): string {
  return `line-${createHash('sha256').update(JSON.stringify(said)).digest('hex').slice(0, 32)}`;
}
