/** Three real nodes that trace their requests, and a collector that a test reads. */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ReplicatedSpace } from '../harness/replicated-space.js';
import { TraceReceiver, type ReceivedSpan } from '../harness/trace-receiver.js';

let collector: TraceReceiver;
let cluster: ReplicatedSpace;
beforeAll(async () => {
  collector = await TraceReceiver.start();
  cluster = await ReplicatedSpace.start('traced', {
    environment: { OTEL_EXPORTER_OTLP_ENDPOINT: collector.endpoint, OTEL_BSP_SCHEDULE_DELAY: '50' },
  });
  await cluster.settle();
  await cluster.store(cluster.nodes, 'the first');
});
afterAll(async () => {
  await cluster?.close();
  await collector?.close();
});

/** The trace and span that a client sends. */
const client = (traceId: string): Record<string, string> => ({ traceparent: `00-${traceId}-00000000000000c1-01` });

/** The spans as an indented list, in the order of time, and each within its parent. */
function treeOf(spans: readonly ReceivedSpan[], parent = '00000000000000c1', indent = ''): readonly string[] {
  return spans
    .filter(({ parentSpanId }) => parentSpanId === parent)
    .sort((a, b) => a.startMs - b.startMs)
    .flatMap((span) => [`${indent}${span.name} (${span.node})`, ...treeOf(spans, span.spanId, `${indent}  `)]);
}

test('a write through another node than its primary is one trace, with the steps on both nodes', async () => {
  const primary = await cluster.primary();
  // Its first request, on whose occasion a node asks the others what they have. That is no part of the trace.
  const asked = cluster.others(primary).at(-1);
  const traceId = 'a'.repeat(32);
  const body = { content: 'followed', memory_space: cluster.space };
  const began = Date.now();
  const { status } = await cluster.ask(asked!, 'POST', '/api/v1/memory', body, client(traceId));
  const ended = Date.now();
  expect(status).toBe(201);

  const spans = await collector.trace(traceId, (found) => found.length >= 7);

  const call = 'engram.v1.Memory/Store';
  expect(treeOf(spans)).toEqual([
    `POST /api/v1/memory (${asked!.name})`,
    `  ${call} (${asked!.name})`,
    `    ${call} (${primary.name})`,
    `      append (${primary.name})`,
    // The followers get the entry in the same moment in which it is applied here.
    expect.stringMatching(/^ {6}(apply|replicate) /),
    expect.stringMatching(/^ {6}(apply|replicate) /),
    `  answer (${asked!.name})`,
  ]);
  for (const span of spans) {
    const parent = spans.find(({ spanId }) => spanId === span.parentSpanId);
    // All clocks are that of this machine, which a node reads in whole milliseconds when it starts.
    expect(span.startMs).toBeGreaterThanOrEqual((parent?.startMs ?? began) - 25);
    expect(span.endMs).toBeGreaterThanOrEqual(span.startMs);
    // A node ends a span after it has sent the response, and a busy machine may run the receiver first.
    expect(span.endMs).toBeLessThanOrEqual((parent?.endMs ?? ended) + 1_000);
  }
  expect(spans.find(({ name }) => name === 'replicate')!.attributes).toMatchObject({ 'engram.ack': 'quorum' });
  expect(JSON.stringify(spans.map(({ attributes }) => attributes))).not.toContain(cluster.space);
});

test('a recall from spaces on several nodes is one trace with a branch for each node', async () => {
  const [asked] = cluster.nodes;
  const spaces = Array.from({ length: 12 }, (_, at) => `branch-${at}`);
  for (const space of spaces)
    expect(
      await cluster.ask(asked!, 'POST', '/api/v1/memory', { content: 'a leaf', memory_space: space }),
    ).toMatchObject({ status: 201 });
  // A node that has just started answers slowly, and for a second the local copies are asked instead. So the recall is repeated.
  let recalls = 0;
  const traceId = await vi.waitFor(
    async () => {
      const id = String((recalls += 1)).padStart(32, 'b');
      const { body } = await cluster.ask(
        asked!,
        'GET',
        '/api/v1/recall?q=leaf&spaces=*&explain=true',
        undefined,
        client(id),
      );
      const requests = (body as { asked: readonly { node: string; took_ms?: number }[] }).asked;
      expect(new Set(requests.flatMap(({ node, took_ms }) => (took_ms === undefined ? [] : [node]))).size).toBe(3);
      return id;
    },
    { timeout: 60_000, interval: 500 },
  );

  const searched = (spans: readonly ReceivedSpan[]) =>
    new Set(spans.filter(({ name }) => name === 'recall').map(({ node }) => node));
  const root = `GET /api/v1/recall (${asked!.name})`;
  const spans = await collector.trace(traceId, (found) => searched(found).size > 1 && treeOf(found)[0] === root);

  for (const node of searched(spans))
    expect(treeOf(spans)).toContainEqual(expect.stringMatching(new RegExp(`^ +recall \\(${node}\\)$`)));
});

test('what a client does not want to be traced is not traced on any node', async () => {
  const primary = await cluster.primary();
  const [asked] = cluster.others(primary);
  const [unwanted, wanted] = ['c'.repeat(32), 'd'.repeat(32)];
  const store = (headers: Record<string, string>) =>
    cluster.ask(asked!, 'POST', '/api/v1/memory', { content: 'twice', memory_space: cluster.space }, headers);
  await store({ traceparent: `00-${unwanted}-00000000000000c1-00` });
  await store(client(wanted));
  await collector.trace(wanted, (found) => found.length >= 7);
  expect(collector.spans.filter(({ traceId }) => traceId === unwanted)).toEqual([]);
});
