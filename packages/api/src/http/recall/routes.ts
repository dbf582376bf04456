import { Readable } from 'node:stream';
import type { Consistency, RecallOptions, RecallRequest } from '@engram/engine/internal/node';
import { EngramError, parseSpaceId, type SpaceId } from '@engram/kernel';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { Type, type Static } from 'typebox';
import type { HttpServer, RouteContext, RoutePermissions } from '../context.js';
import { refuseComparisons } from '../../metadata-filter.js';
import { errorFields } from '../errors.js';
import { spaceOf } from '../fields.js';
import { jsonInTurns } from './json-in-turns.js';
import { filterIn } from '../memories/fields.js';
import { measured, tellPrimaries } from '../route-helpers.js';
import { ReadHeaders, ref } from '@engram/contract/schemas/shared';
import type { Wire } from '@engram/contract/wire';
import { cueOf, recallFields } from './fields.js';
import * as schemas from '@engram/contract/schemas/recall';
import { recallEvents } from './stream.js';

type RecallBody = Static<typeof schemas.RecallBody>;
type Tuning = Pick<RecallBody, 'limit' | 'min_confidence' | 'timeout_ms' | 'consistency'>;
type Recall = RecallRequest & RecallOptions;
/** The parts of a request, as the schemas have checked them. */
interface Parts {
  readonly headers: { readonly 'x-memory-space'?: string };
}

const description =
  'Ranks by words, by vectors when both sides have them, and by what is near the hits in time, tags and names. Answers with a confidence, and says what it could not see. Memories that are together larger than 8 MiB are refused with `payload_too_large`: ask with a lower `limit`.';
const streamed = {
  description:
    'Server-sent events: `hits` each time that further nodes have answered, with the best memories so far in place of those before, then `done` with the whole RecallAnswer. If the recall fails after the first event, `error` with an ErrorAnswer is the last one. Close the connection after it: an EventSource would ask again.',
  response: {
    200: {
      description: 'The events. The last one is `done` or `error`.',
      content: { 'text/event-stream': { schema: Type.String() } },
    },
  },
};
const answered = { description, response: { 200: ref(schemas.RecallAnswer) } };

export const permissions: RoutePermissions = {
  recall: 'read',
  recallByQuery: 'read',
  recallStream: 'read',
  recallStreamByQuery: 'read',
};

export function routes(server: HttpServer, context: RouteContext): void {
  const { memoryFor } = context;
  const errors = [
    'payload_too_large',
    'space_not_found',
    'embedding_dimension_mismatch',
    'not_primary',
    'unavailable',
    'copy_behind',
    'runs_alone',
  ] as const;
  const byBody = { operation: 'recall', errors: [...errors, 'unsupported_media_type'] } as const;
  const byQuery = { operation: 'recall', errors } as const;
  const common = { tags: ['Recall'], headers: Type.Object(ReadHeaders) };
  const bodySchema = { ...common, querystring: schemas.RecallQuery, body: ref(schemas.RecallBody) };
  const querySchema = { ...common, querystring: schemas.RecallGetQuery };

  const answer = (
    request: FastifyRequest,
    reply: FastifyReply,
    recall: Recall,
    metadata?: readonly string[],
  ): Promise<Wire<'RecallAnswer'>> =>
    measured(context, 'recall', async () => {
      const found = await memoryFor(request).recall(recall);
      if (found.memories.length === 0) refuseComparisons(metadata);
      if (recall.spaces !== '*' && recall.spaces.length === 1) tellPrimaries(reply, context, recall.spaces);
      return writeInTurns(reply, recallFields(found, includeOf(recall)));
    });
  const stream = async (request: FastifyRequest, reply: FastifyReply, recall: Recall): Promise<never> => {
    const gone = new AbortController();
    reply.raw.once('close', () =>
      gone.abort(
        new EngramError('deadline_exceeded', 'The client closed the connection before the response was complete.'),
      ),
    );
    const events = recallEvents(
      (onImproved) =>
        measured(context, 'recall', () => memoryFor(request, gone.signal).recall({ ...recall, onImproved })),
      includeOf(recall),
      (error) => ({ error: errorFields(error, request.id) }),
    );
    // What fails before the first event is answered with a status.
    const first = await events.next();
    return reply
      .type('text/event-stream')
      .header('cache-control', 'no-store')
      .header('x-accel-buffering', 'no')
      .send(Readable.from(startingWith(first.value as string, events))) as never;
  };

  server.post(
    '/api/v1/recall',
    {
      config: { ...byBody, shortPath: 'json' },
      schema: { ...bodySchema, ...answered, operationId: 'recall', summary: 'Recall memories from a cue' },
    },
    (request, reply) => answer(request, reply, recallOfBody(request)),
  );
  server.get(
    '/api/v1/recall',
    {
      config: byQuery,
      schema: {
        ...querySchema,
        ...answered,
        operationId: 'recallByQuery',
        summary: 'Recall memories from a cue in the query',
      },
    },
    (request, reply) => answer(request, reply, recallOfQuery(request), request.query.metadata),
  );
  server.post(
    '/api/v1/recall/stream',
    {
      config: byBody,
      schema: {
        ...bodySchema,
        ...streamed,
        operationId: 'recallStream',
        summary: 'Stream progressive recall results',
      },
    },
    (request, reply) => stream(request, reply, recallOfBody(request)),
  );
  server.get(
    '/api/v1/recall/stream',
    {
      exposeHeadRoute: false,
      config: byQuery,
      schema: {
        ...querySchema,
        ...streamed,
        operationId: 'recallStreamByQuery',
        summary: 'Stream progressive results for a cue in the query',
      },
    },
    (request, reply) => stream(request, reply, recallOfQuery(request)),
  );
}

function recallOfBody({
  headers,
  query,
  body,
}: Parts & { readonly query: Static<typeof schemas.RecallQuery>; readonly body: RecallBody }): Recall {
  // Only `spaces` can name several spaces. Without it the usual order of precedence applies.
  const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
  return {
    spaces: body.spaces === undefined ? [space] : spacesOf(body.spaces),
    cue: cueOf(body.cue),
    explain: query.explain ?? body.explain ?? false,
    patterns: (query.expand ?? body.expand) === 'patterns',
    embeddings: query.include === 'embedding',
    ...tuning(body),
  };
}

function recallOfQuery({ headers, query }: Parts & { readonly query: Static<typeof schemas.RecallGetQuery> }): Recall {
  const { q, tag, superseded, explain = false, include, expand, spaces } = query;
  const space = spaceOf({ header: headers['x-memory-space'], query: query.space });
  return {
    spaces: spaces === undefined ? [space] : spacesOf(spaces === '*' ? '*' : spaces.split(',')),
    cue: cueOf({
      ...(q === undefined ? {} : { text: q }),
      ...(tag === undefined ? {} : { tags: tag }),
      ...(superseded === undefined ? {} : { superseded }),
      ...filterIn(query),
    }),
    explain,
    patterns: expand === 'patterns',
    embeddings: include === 'embedding',
    ...tuning(query),
  };
}

function includeOf({ embeddings }: Recall): 'embedding' | undefined {
  return embeddings === true ? 'embedding' : undefined;
}

async function* startingWith<Item>(first: Item, rest: AsyncIterable<Item>): AsyncGenerator<Item> {
  yield first;
  yield* rest;
}

/** Longer answers are serialized in turns. */
const shortAnswer = 262_144;

/** Serializes a long answer in turns and returns it unchanged. An answer may be longer than any request body. */
async function writeInTurns(reply: FastifyReply, answer: Wire<'RecallAnswer'>): Promise<Wire<'RecallAnswer'>> {
  if (answer.memories.reduce((length, { content }) => length + content.length, 0) < shortAnswer) return answer;
  const text = await jsonInTurns(answer);
  // According to its type a serializer returns a string, but the framework also accepts a buffer.
  void reply.header('content-type', 'application/json; charset=utf-8').serializer(() => text as unknown as string);
  return answer;
}

function spacesOf(spaces: readonly string[] | '*'): readonly SpaceId[] | '*' {
  return spaces === '*' ? '*' : spaces.map((space) => parseSpaceId(space));
}

function tuning({ limit = 10, min_confidence, timeout_ms, consistency }: Tuning): {
  limit: number;
  minConfidence?: number;
  timeoutMs?: number;
  consistency?: Consistency;
} {
  return {
    limit,
    ...(min_confidence === undefined ? {} : { minConfidence: min_confidence }),
    ...(timeout_ms === undefined ? {} : { timeoutMs: timeout_ms }),
    ...(consistency === undefined ? {} : { consistency }),
  };
}
