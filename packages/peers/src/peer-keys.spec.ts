import { expect, test } from 'vitest';
import { PeerKeys, type PeerStatement } from './peer-keys.js';

const [one, other] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];
const statement = {
  by: 'caller',
  channel: 'control',
  clusterId: 'test',
  caller: 'a',
  called: 'b',
  callerNonce: 'x',
  calledNonce: 'y',
} as PeerStatement;
const proof = new PeerKeys([one]).prove(statement);

test.each(Object.keys(statement))('a proof does not hold for a statement with another %s', (field) => {
  expect(new PeerKeys([one]).isProven({ ...statement, [field]: 'called' }, proof)).toBe(false);
});

test('a proof holds only whole, and while its key is one of the keys', () => {
  const keys = new PeerKeys([other, one]);
  expect([proof, undefined, '', proof.slice(0, -2)].map((given) => keys.isProven(statement, given))).toEqual([
    true,
    false,
    false,
    false,
  ]);
  keys.replace([other]);
  expect(keys.isProven(statement, proof)).toBe(false);
});

test('a challenge is never repeated', () => {
  const keys = new PeerKeys([one]);
  expect(keys.nonce()).not.toBe(keys.nonce());
});
