/** Runs of `converges` on Yjs and Automerge. */
import { converges } from '@engram/conflict/testing';
import * as fc from 'fast-check';
import { installPackages, missingPackage, requirePackage } from '../search/peer-packages.js';

interface YDoc {
  getText(): { toString(): string; insert(at: number, text: string): void; delete(at: number, count: number): void };
}
type Fields = Record<string, number>;
interface Peer {
  readonly index: number;
  doc: object;
  readonly syncStates: object[];
}

const missing = (['yjs', '@automerge/automerge'] as const).filter(missingPackage);
if (missing.length > 0) installPackages(missing);
const Y = requirePackage('yjs') as {
  Doc: new () => YDoc;
  encodeStateAsUpdate(doc: YDoc): Uint8Array;
  applyUpdate(doc: YDoc, update: Uint8Array): void;
};
const Automerge = requirePackage('@automerge/automerge') as {
  init(actor: string): object;
  toJS(doc: object): Fields;
  change(doc: object, options: { time: number }, edit: (draft: Fields) => void): object;
  getAllChanges(doc: object): Uint8Array[];
  applyChanges(doc: object, changes: Uint8Array[]): [object];
  initSyncState(): object;
  generateSyncMessage(doc: object, state: object): [object, Uint8Array | null];
  receiveSyncMessage(doc: object, state: object, message: Uint8Array): [object, object];
};

const automergeMap = {
  create: (_actor: string, index: number, count = 0): Peer => ({
    index,
    doc: Automerge.init(`a${index}`),
    syncStates: Array.from({ length: count }, () => Automerge.initSyncState()),
  }),
  read: ({ doc }: Peer) => Automerge.toJS(doc),
  operations: fc.dictionary(fc.constantFrom('x', 'y', 'z'), fc.nat(9), { minKeys: 1, maxKeys: 1 }),
  apply(peer: Peer, fields: Fields): void {
    peer.doc = Automerge.change(peer.doc, { time: 0 }, (draft) => Object.assign(draft, fields));
  },
};

function nextSyncMessage(peer: Peer, to: number): Uint8Array | null {
  const [state, message] = Automerge.generateSyncMessage(peer.doc, peer.syncStates[to]!);
  peer.syncStates[to] = state;
  return message;
}

export const publishedTypes: Record<string, (options: { seed: number }) => Promise<void>> = {
  'text of Yjs': (options) =>
    converges(
      {
        create: (_actor, clientID) => Object.assign(new Y.Doc(), { clientID }),
        read: (doc) => doc.getText().toString(),
        operations: (text) => fc.record({ at: fc.nat(text.length), key: fc.constantFrom('a', 'b', 'Backspace') }),
        apply: (doc, { at, key }) =>
          key === 'Backspace' ? at > 0 && doc.getText().delete(at - 1, 1) : doc.getText().insert(at, key),
        send: (doc) => Y.encodeStateAsUpdate(doc),
        receive: (doc, update) => Y.applyUpdate(doc, update),
      },
      options,
    ),
  'map of Automerge': (options) =>
    converges(
      {
        ...automergeMap,
        send: ({ doc }) => Automerge.getAllChanges(doc),
        receive(peer, changes) {
          [peer.doc] = Automerge.applyChanges(peer.doc, changes);
        },
      },
      options,
    ),
  'sync protocol of Automerge': (options) =>
    converges(
      {
        ...automergeMap,
        replies: true,
        order: 'fifo',
        delivery: 'exactly-once',
        send: (peer, to) => nextSyncMessage(peer, to.index),
        receive(peer, message, from) {
          [peer.doc, peer.syncStates[from]] = Automerge.receiveSyncMessage(peer.doc, peer.syncStates[from]!, message);
          return [{ to: from, message: nextSyncMessage(peer, from) }];
        },
      },
      options,
    ),
};
