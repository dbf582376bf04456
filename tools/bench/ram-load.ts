/** Stores for the figures that fill the RAM of a node. */
import { setTimeout as pause } from 'node:timers/promises';
import type { ServerProcess } from '../e2e/harness/server-process.js';

/** Small whole numbers, which are quick to write and to parse. They take as much RAM as any others. */
export const embeddingOf = (index: number, dimensions: number): number[] =>
  Array.from({ length: dimensions }, (_, at) => 1 + ((index + at * at) % 9));

/** @throws Error with the output of a node that has died */
export async function post(node: ServerProcess, path: string, body: unknown): Promise<Response> {
  const headers = { 'content-type': 'application/json' };
  return fetch(`${node.url}${path}`, { method: 'POST', headers, body: JSON.stringify(body) }).catch(
    (cause: unknown) => {
      throw new Error(`the node does not answer:\n${node.output()}`, { cause });
    },
  );
}

/** The memories must have ids. @returns how many were stored; the others were refused with `capacity_exhausted` */
export async function storeBatch(node: ServerProcess, memories: readonly object[]): Promise<number> {
  for (;;) {
    const response = await post(node, '/api/v1/memory/batch', memories);
    if (!response.ok) throw new Error(`a batch was answered ${await response.text()}`);
    const codes = ((await response.json()) as { error?: { code: string } }[]).map(({ error }) => error?.code);
    const unexpected = codes.find((code) => code !== undefined && code !== 'capacity_exhausted');
    if (unexpected === undefined) return codes.filter((code) => code === undefined).length;
    if (unexpected !== 'overloaded') throw new Error(`a memory was refused with ${unexpected}`);
    await pause(100);
  }
}
