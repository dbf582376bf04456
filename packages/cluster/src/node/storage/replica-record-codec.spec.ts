import { expect, test } from 'vitest';
import { decodeReplicaRecord, encodeReplicaRecord } from './replica-record-codec.js';

const plain = {
  partition: 1,
  promised: 2,
  seq: 5,
  lsn: 9,
  lineage: [{ epoch: 2, firstSeq: 1 }],
  setAside: [],
  takenUp: [],
};
const awaited = { after: 4, to: 7, epoch: 2 };

test.each([{}, { refillTo: 8 }, { awaited }, { awaited, awaitsEntries: true, refillTo: 8 }])(
  'a record keeps %j',
  (more) => {
    expect(decodeReplicaRecord(encodeReplicaRecord({ ...plain, ...more }), 'copy/1')).toEqual({ ...plain, ...more });
  },
);
