import { Readable } from 'node:stream';
import { notAdmitted, type BatchResult, type WriteOptions } from '@engram/engine/internal/node';
import { EngramError, type SpaceId } from '@engram/kernel';
import { LongWork } from '@engram/kernel/internal/node';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type, type Static } from 'typebox';
import { KeyOrder, type Checked, type StoreRound } from '../../key-order.js';
import { pipelined } from '../../pipelined.js';
import { readWhole } from '../bodies.js';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { toEngramError } from '../errors.js';
import { spaceOfBody, spaceOfRequest, writeOptionsOf } from '../fields.js';
import { readArray, type ArrayItem } from './json-array.js';
import { readJson, readShortJson } from '@engram/contract/requests/json-body';
import { readLines, type Line } from '../lines.js';
import { draftOf } from '../memories/fields.js';
import { MemoryDraft as DraftSchema } from '@engram/contract/schemas/memories';
import { tellPrimaries, tellSession } from '../route-helpers.js';
import {
  AckQuery,
  IdempotencyHeader,
  ref,
  SessionHeader,
  SpaceHeader,
  SpaceQuery,
  tellsSessionAndPrimary,
} from '@engram/contract/schemas/shared';
import { validationError, type Validate } from '@engram/contract/requests/validation';
import { BatchWriter } from './batch-writer.js';
import { batchFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/batches';

const NDJSON = 'application/x-ndjson';

type Fields = ReturnType<typeof batchFields>;

/**
 * Maximum number and size of array items that are stored together. Applying them to the store blocks other requests.
 * Each group costs a round of replication for each of its spaces, so short items count with a part of their size.
 */
const groupItemsMax = 512;
const groupBytesMax = 32_768;
const weightOf = (bytes: number): number => (bytes <= 1_024 ? bytes / 5 : bytes);

export const permissions: RoutePermissions = { storeBatch: 'write' };

export function routes(server: HttpServer, context: RouteContext): void {
  const { memoryFor, metrics, limits, validators } = context;
  const isDraft = validators.validate(ref(DraftSchema), 'body');

  async function fieldsOf(request: FastifyRequest, results: readonly BatchResult[]): Promise<Fields[]> {
    metrics.batchItems(results);
    return results.map((result) => batchFields(result, request.id));
  }

  async function storeArray(
    request: FastifyRequest,
    items: readonly ArrayItem<Checked>[],
    options: WriteOptions,
  ): Promise<{ readonly fields: Fields[]; readonly session: string | undefined }> {
    const writer = new BatchWriter(() => memoryFor(request), options);
    const storeInGroups: StoreRound = async (drafts, places) => {
      const sizes = places.map((place) => items[place]!.bytes);
      // Most arrays are one group, which needs no pipeline.
      if (groupEnd(sizes, 0) === sizes.length) return writer.store(drafts, places);
      const results: BatchResult[] = [];
      const work = new LongWork();
      const groups = pipelined(grouped(sizes), (range) => writer.store(drafts.slice(...range), places.slice(...range)));
      for await (const stored of groups) {
        results.push(...stored);
        // Groups without a stored item do not wait for the disk, so they would run without a pause.
        await work.step();
      }
      return results;
    };
    const results = await new KeyOrder().store(items, storeInGroups);
    const fields = await fieldsOf(request, results);
    if (results.length > 0 && results.every((result) => result.outcome === 'refused' && result.error === notAdmitted))
      throw notAdmitted;
    // An array without a valid item still gets back the token of its request.
    return { fields, session: writer.hasResults ? writer.session : memoryFor(request).session };
  }

  /** Yields one line of results per line of drafts. At most two groups are in progress until the consumer takes the results. */
  async function* storeLines(
    request: FastifyRequest,
    lines: AsyncIterable<readonly Line[]>,
    space: SpaceId | undefined,
    options: WriteOptions,
  ): AsyncGenerator<string> {
    const started = performance.now();
    const work = new LongWork();
    const writer = new BatchWriter(() => memoryFor(request), options);
    const order = new KeyOrder();
    let checked: Promise<readonly Checked[]> = Promise.resolve([]);
    const answers = pipelined(lines, async (group) => {
      // A long line takes several turns to check, in which the next group must not overtake it.
      checked = checked.then(() => checkLines(group, isDraft, space, limits.lineBytesMax));
      return { group, fields: await fieldsOf(request, await order.store(await checked, writer.store)) };
    });
    try {
      for await (const { group, fields } of answers) {
        writer.hasResults = true;
        const { session } = writer;
        const results = fields.map((result, i) => Object.assign(result, { line: group[i]!.number }));
        const last = results.at(-1);
        if (last !== undefined && session !== undefined) Object.assign(last, { session });
        yield results.map((line) => `${JSON.stringify(line)}\n`).join('');
        // Refused lines wait for nothing, so they would run without a pause.
        await work.step();
      }
      metrics.succeeded('store_batch', (performance.now() - started) / 1_000);
    } catch (error) {
      // An error before the first result is answered and counted by the error handler.
      if (writer.hasResults) metrics.failed('store_batch', toEngramError(error)?.code ?? 'internal');
      throw error;
    }
  }

  server.register(async (scope: HttpServer) => {
    scope.addContentTypeParser(NDJSON, (_request, payload, parsed) => parsed(null, payload));
    // Arrays are parsed below, item by item.
    scope.removeContentTypeParser('application/json');
    scope.addContentTypeParser('application/json', (request: FastifyRequest, payload: AsyncIterable<Buffer>) =>
      readWhole(request, payload, limits.batchBodyBytesMax),
    );
    scope.post(
      '/api/v1/memory/batch',
      {
        bodyLimit: limits.batchBodyBytesMax,
        config: {
          operation: 'store_batch',
          shortPath: 'bytes',
          errors: ['payload_too_large', 'unsupported_media_type', 'overloaded', 'shutting_down', 'runs_alone'],
        },
        schema: {
          operationId: 'storeBatch',
          tags: ['Memory'],
          summary: 'Store many memories',
          description: [
            'A JSON array is answered with an array: one result per item, in order. An NDJSON stream (one memory per line) is answered with an NDJSON stream while it is being read: one result per line, in order.',
            'A bad item is refused by itself and stops no other. The answer is 200 even if every item was refused.',
            `A JSON array has at most ${limits.batchItemsMax} items of at most ${limits.bodyBytesMax} bytes. An NDJSON stream may be of any length, a line of it has at most ${limits.lineBytesMax} bytes; read the results while you send, because the server reads no further than its answers are taken.`,
            'In a cluster an array is answered with a session token in its header, a stream with one in its lines.',
            'The puts of a key take effect in the order of their items. The order of items does not decide which of two with the same id is stored. An idempotency key covers a JSON array item by item; for NDJSON give every line an `id` instead.',
          ].join('\n\n'),
          headers: Type.Object({ ...SpaceHeader, ...IdempotencyHeader, ...SessionHeader }),
          querystring: Type.Object({ ...SpaceQuery, ...AckQuery }, { additionalProperties: false }),
          body: {
            content: {
              'application/json': { schema: Type.Array(ref(DraftSchema), { maxItems: limits.batchItemsMax }) },
              [NDJSON]: { schema: ref(DraftSchema) },
            },
          },
          response: {
            200: {
              description: 'The result of each item.',
              ...tellsSessionAndPrimary,
              content: {
                'application/json': { schema: Type.Array(ref(schemas.BatchResult)) },
                [NDJSON]: { schema: ref(schemas.LineResult) },
              },
            },
          },
        },
        // Items are validated one by one below, so that an invalid item does not refuse the whole batch.
        validatorCompiler: ({ schema, httpPart }) =>
          httpPart === 'body' ? () => true : validators.validate(schema as object, httpPart),
      },
      async (request, reply) => {
        const started = performance.now();
        const { headers, query, body } = request;
        const space = spaceOfRequest({ header: headers['x-memory-space'], query: query.space });
        const options = writeOptionsOf(query.ack, headers['idempotency-key']);

        if (body instanceof Readable) {
          refuseKey(options.idempotencyKey);
          const lines = readLines(body, limits.lineBytesMax, limits.linesPerGroupMax);
          const answer = Readable.from(storeLines(request as FastifyRequest, lines, space, options), {
            objectMode: false,
            highWaterMark: 65_536,
          });
          return (reply as FastifyReply).type(NDJSON).send(answer) as never;
        }
        const items = await readArray(
          Buffer.isBuffer(body) ? body : Buffer.alloc(0),
          { itemsMax: limits.batchItemsMax, itemBytesMax: limits.bodyBytesMax },
          (item) => checkItem(item, isDraft, space),
        );
        const { fields, session } = await storeArray(request as FastifyRequest, items, options);
        const results = fields.map((result, index) => Object.assign(result, { index }));
        tellSession(reply, { session });
        tellPrimaries(reply, context, new Set(results.flatMap(({ memory_space }) => (memory_space as SpaceId) ?? [])));
        metrics.succeeded('store_batch', (performance.now() - started) / 1_000);
        return results;
      },
    );
  });
}

/** Splits items of these sizes into groups that are stored together. */
async function* grouped(sizes: readonly number[]): AsyncGenerator<readonly [start: number, end: number]> {
  for (let start = 0; start < sizes.length;) {
    const end = groupEnd(sizes, start);
    yield [start, end];
    start = end;
  }
}

/** The index after the group that begins at `start`. An item that exceeds the size is a group of its own. */
function groupEnd(sizes: readonly number[], start: number): number {
  const endMax = Math.min(sizes.length, start + groupItemsMax);
  let bytes = 0;
  for (let end = start; end < endMax; end++) {
    bytes += weightOf(sizes[end]!);
    if (end > start && bytes > groupBytesMax) return end;
  }
  return endMax;
}

async function checkLines(
  lines: readonly Line[],
  isDraft: Validate,
  space: SpaceId | undefined,
  lineBytesMax: number,
): Promise<readonly Checked[]> {
  const checked: Checked[] = [];
  for (const { bytes } of lines) {
    const item = bytes && readShortJson(bytes);
    checked.push(
      item === undefined ? await checkLine(bytes, isDraft, space, lineBytesMax) : checkItem(item, isDraft, space),
    );
  }
  return checked;
}

async function checkLine(
  bytes: Buffer | undefined,
  isDraft: Validate,
  space: SpaceId | undefined,
  lineBytesMax: number,
): Promise<Checked> {
  if (bytes === undefined) {
    return {
      error: new EngramError('payload_too_large', `the line is longer than ${lineBytesMax} bytes`, {
        hint: 'Store the parts of a long text as separate memories that share a tag.',
      }),
    };
  }
  try {
    return checkItem(await readJson(bytes), isDraft, space);
  } catch (error) {
    return { error: refusal(error) };
  }
}

function checkItem(item: unknown, isDraft: Validate, space: SpaceId | undefined): Checked {
  try {
    if (!isDraft(item)) throw validationError(isDraft.errors, 'body');
    const body = item as Static<typeof DraftSchema>;
    return { draft: draftOf(body, space ?? spaceOfBody(body.memory_space)) };
  } catch (error) {
    return { error: refusal(error) };
  }
}

/** An expected error belongs to the item. An unexpected one fails the whole request. */
function refusal(error: unknown): EngramError {
  if (error instanceof EngramError) return error;
  throw error;
}

/** The network determines the grouping of lines, so a key for the stream would not identify the same lines again. */
function refuseKey(key: string | undefined): void {
  if (key === undefined) return;
  throw new EngramError('invalid_argument', 'an NDJSON stream cannot have an Idempotency-Key', {
    hint: 'Give every line an id: storing the same id with the same content again is reported as already stored.',
  });
}
