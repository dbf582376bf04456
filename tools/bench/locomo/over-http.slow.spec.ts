import Fastify from 'fastify';
import { expect, test } from 'vitest';
import { example } from './example-conversation.js';
import { overHttp } from './over-http.js';

/** A server that answers as the API does and records all requests. */
async function withServer(
  answerBatch: (items: unknown[]) => unknown,
  use: (url: string, asked: unknown[]) => Promise<void>,
): Promise<void> {
  const server = Fastify();
  const asked: unknown[] = [];
  server.post('/api/v1/memory/batch', (request) => (asked.push(request.body), answerBatch(request.body as unknown[])));
  server.post('/api/v1/recall', (request) => (asked.push(request.body), { memories: [{ id: 'D2:1' }], confidence: 1 }));
  try {
    await use(await server.listen({ port: 0, host: '127.0.0.1' }), asked);
  } finally {
    await server.close();
  }
}

test('turns are stored in their own space and searched there', () =>
  withServer(
    (items) => items,
    async (url, asked) => {
      const http = overHttp(url);
      await http.store(example);
      expect(await http.search('text')(example, example.questions[1]!)).toEqual(['D2:1']);
      await http.close();
      expect(asked[0]).toHaveLength(3);
      expect((asked[0] as unknown[])[1]).toEqual({
        id: 'D1:2',
        content: 'Ben: Yes, this morning! [a photo of a teapot]',
        tags: ['Ben', 'session-1'],
        when: '2023-05-08T13:56:30.000Z',
        memory_space: 'locomo-example',
      });
      expect(asked[1]).toEqual({ cue: { text: 'What did Ada plant?' }, spaces: ['locomo-example'], limit: 10 });
    },
  ));

test('with vectors, turns and questions contain them', () =>
  withServer(
    (items) => items,
    async (url, asked) => {
      const vectors = new Map(
        [...example.turns.map(({ content }) => content), 'What did Ada plant?'].map((text, i) => [
          text,
          Float32Array.of(i, 1),
        ]),
      );
      const http = overHttp(url, vectors);
      await http.store(example);
      for (const way of ['text', 'text and vector', 'vector'] as const)
        await http.search(way)(example, example.questions[1]!);
      await http.close();
      expect((asked[0] as unknown[])[1]).toMatchObject({ id: 'D1:2', embedding: [1, 1] });
      expect(asked.slice(1).map((body) => (body as { cue: unknown }).cue)).toEqual([
        { text: 'What did Ada plant?' },
        { text: 'What did Ada plant?', embedding: [3, 1] },
        { embedding: [3, 1] },
      ]);
    },
  ));

test('a turn that the server refuses ends the measurement with the reason', () =>
  withServer(
    (items) => items.map(() => ({ error: { code: 'id_conflict', message: 'another memory has this id' } })),
    async (url) => {
      const http = overHttp(url);
      await expect(http.store(example)).rejects.toThrow(/another memory has this id/);
      await http.close();
    },
  ));

test('an unsuccessful answer ends it too', () =>
  withServer(
    () => {
      throw new Error('no');
    },
    async (url) => {
      const http = overHttp(url);
      await expect(http.store(example)).rejects.toThrow(/answered 500/);
      await http.close();
    },
  ));
