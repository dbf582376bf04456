import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { Admission, largeAnswerBytes } from '../http/admission.js';
import { boundRequests } from './request-bounds.js';

// The stream is a stand-in, because the buffers of a real one differ by machine.
test('a call that breaks releases its request and its unread response', () => {
  const room = 2 * largeAnswerBytes;
  const [admission, answers] = [new Admission(1, room), new Admission(1, room)];
  const stream = Object.assign(new EventEmitter(), {
    writableLength: largeAnswerBytes,
    setTimeout() {},
    isPaused: () => false,
  });
  const call = boundRequests({ admission, answers, messageTimeoutMs: 1_000 })(
    { path: '/a' },
    { stream, sendMessage() {}, sendMetadata() {} },
  );
  stream.emit('data', Buffer.of(0, 0, 0, 1, 0));
  call.sendMessage({}, () => {});
  for (const limit of [admission, answers]) expect(() => limit.enter(room, 'other')).toThrow('in flight');
  stream.emit('close');
  for (const limit of [admission, answers]) expect(() => limit.enter(room, 'other')).not.toThrow();
});
