/** The README's test of Yjs with default options, beside the default timeout of Vitest and Jest: `npm run bench -- converges`. */
import { converges } from '@engram/conflict/testing';
import * as fc from 'fast-check';
import { installPackages, missingPackage, requirePackage } from './search/peer-packages.js';

const TIMEOUT_MS = 5_000;

interface Doc {
  getText(): { toString(): string; insert(at: number, text: string): void; delete(at: number, count: number): void };
}

if (missingPackage('yjs')) installPackages(['yjs']);
const Y = requirePackage('yjs') as {
  Doc: new () => Doc;
  encodeStateAsUpdate(doc: Doc): Uint8Array;
  applyUpdate(doc: Doc, update: Uint8Array): void;
};

const rows = [];
for (const seed of [1, 2, 3]) {
  const [startMs, cpuBefore] = [performance.now(), process.cpuUsage()];
  await converges(
    {
      create: (_actor, clientID) => Object.assign(new Y.Doc(), { clientID }),
      read: (doc) => doc.getText().toString(),
      operations: (text) => fc.record({ at: fc.nat(text.length), key: fc.constantFrom('a', 'b', 'Backspace') }),
      apply: (doc, { at, key }) =>
        key === 'Backspace' ? at > 0 && doc.getText().delete(at - 1, 1) : doc.getText().insert(at, key),
      send: (doc) => Y.encodeStateAsUpdate(doc),
      receive: (doc, update) => Y.applyUpdate(doc, update),
    },
    { seed },
  );
  const [ms, { user, system }] = [performance.now() - startMs, process.cpuUsage(cpuBefore)];
  rows.push({
    seed,
    ms: Math.round(ms),
    'CPU, ms': Math.round((user + system) / 1_000),
    'ms ÷ timeout': Number((ms / TIMEOUT_MS).toFixed(2)),
  });
}
console.log(`A default run on Yjs, and a timeout of ${TIMEOUT_MS} ms. The first run is cold, as in a test.`);
console.table(rows);
