import { expect, test } from 'vitest';
import { decodeCall, decodeView, encodeJson, receivedError, sentError } from './messages.js';

const post = { method: 'post', topic: 't'.repeat(256), member: 'm', from: 'f', base64: '' };
const view = { node: 'a', version: 1, nodes: [{ id: 'a' }], primaries: [0] };

test.each([
  ['valid topic', decodeCall, post, { topic: 't'.repeat(257) }],
  ['valid member', decodeCall, post, { member: [] }],
  ['valid base64', decodeCall, post, { base64: 1 }],
  ['valid dryRun', decodeCall, { method: 'recover', dryRun: false }, { dryRun: 'no' }],
  ['valid method', decodeCall, { method: 'of a later release' }, { method: null }],
  ['valid nodes', decodeView, view, { nodes: {} }],
  ['valid nodes', decodeView, view, { nodes: [{ id: 'a' }, null] }],
  ['unknown primary', decodeView, view, { primaries: [0, 1] }],
  ['unknown primary', decodeView, view, { primaries: ['length'] }],
])('a damaged message is refused: %s (%#)', (words, decode, message, damage) => {
  expect(decode(encodeJson(message))).toEqual(message);
  expect(() => decode(encodeJson({ ...message, ...damage }))).toThrow(words);
  expect(() => decode(encodeJson(message).subarray(1))).toThrow('no JSON');
});

test('an unexpected error arrives in doubt, and an unknown code as internal', () => {
  expect(receivedError(sentError(new Error('bug')))).toMatchObject({
    code: 'internal',
    details: { indeterminate: true },
  });
  expect(receivedError({ code: 'toString', message: '' }).code).toBe('internal');
});
