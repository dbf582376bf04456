import { parseClusterId, parseNodeId } from '@engram/kernel';
import { expect, test } from 'vitest';
import { readableFormats } from './cluster-formats.js';
import type { NodeInfo } from './cluster-messages.js';
import { firstMap } from './first-map.js';

const nodes = ['a', 'b'].map(
  (id, at) =>
    ({
      id: parseNodeId(id),
      storageId: String(at).repeat(32),
      addresses: {},
      zone: '',
      rack: '',
      capacity: 1,
    }) as NodeInfo,
);
const founding = {
  expect: 2,
  factor: 1,
  ack: 'quorum',
  partition: 'consistent',
  partitions: 4,
  strategy: 'random',
} as never;

test.each([
  ['new nodes begin in the newest format', undefined, 2, 2],
  ['a node of the release before holds new nodes back', undefined, 1, 1],
  ['data of format 1 stays in it', 1, 2, 1],
  ['data of format 2 is kept from a node that cannot read it', 2, 1, 2],
])('in a cluster that forms, %s', (_, dataFormat, newestOfOther, expected) => {
  const self = {
    id: nodes[0]!.id,
    newestFormatOf: (node: string) => (node === 'a' ? 2 : newestOfOther),
    hasEntries: (partition: number) => dataFormat !== undefined && partition === 3,
  };
  const options = { founding, formats: readableFormats, dataFormat: dataFormat ?? 1 };
  expect(firstMap(parseClusterId('c'), nodes, options, self).format?.number ?? 1).toBe(expected);
});
