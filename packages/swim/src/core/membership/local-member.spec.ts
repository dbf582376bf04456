import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { LocalMember } from './local-member.js';
import { resolveSwimOptions } from '../options.js';

const now = instant(0);
const update = { kind: 'set-metadata', request: 1, bytes: Uint8Array.of(1) };

function localMember() {
  const announced = [];
  const context = { phase: 'joined', options: resolveSwimOptions(), complete() {} };
  const member = { id: 'a', generation: 1, incarnation: 0, state: 'alive', metadata: { version: 1 } };
  const news = { enqueue: (id) => announced.push(id) };
  return { announced, own: new LocalMember(context, { self: { member }, put() {} }, news, { setSender() {} }) };
}

test('a deaf node announces its metadata once it receives again', () => {
  const { own, announced } = localMember();
  own.periodEnded(true);
  own.setMetadata(update, now);
  expect(announced).toEqual([]);
  own.received(now);
  own.received(now);
  expect(announced).toEqual(['a']);
});

test('a failed probe holds nothing back while other members are heard', () => {
  const { own, announced } = localMember();
  own.received(now);
  own.periodEnded(true);
  own.setMetadata(update, now);
  expect(announced).toEqual(['a']);
});
