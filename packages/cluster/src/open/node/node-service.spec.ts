import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { failure, SteppedClock } from '../../../test/stand-ins.js';
import { encodeJson, lockPrefix } from '../protocol/messages.js';
import { NodeService, servingVersion } from './node-service.js';

/** The service of node `a`. The primary of everything is `b`, which runs this version, and whose disk is full. */
function serving(version = servingVersion) {
  const answers = [];
  const peers = { observe() {}, swim: { members: { reachable: [{ name: 'b', metadata: { version } }] } } };
  const node = { id: 'a', on() {}, peers, driver: { answerCall: (_method, answer) => answers.push(answer) } };
  const send = () => failure('disk_full');
  const store = {
    primaries: { primaryOf: () => 'b', send, waitStreams: { to: () => ({ call: send }) } },
    clocks: { refresh() {}, timeOfDay() {} },
  };
  const host = { clock: new SteppedClock(), random: Random.fromSeed(1) };
  return { answers, service: new NodeService({ node, store, handle: node }, host, 1, true) };
}

test.each([
  ['0.5.0', { key: lockPrefix, verb: 'increment' }, 'unavailable'],
  ['0.5.0', { key: lockPrefix, steps: [{ verb: 'get' }, { verb: 'increment' }] }, 'unavailable'],
  ['0.5.0', { key: lockPrefix, verb: 'delete' }, 'disk_full'],
  ['0.5.0', { key: 'counter', verb: 'increment' }, 'disk_full'],
  [servingVersion, { key: lockPrefix, verb: 'increment' }, 'disk_full'],
])('only new locks wait for the nodes of startClusterNode to go (%#)', async (version, command, code) => {
  await expect(serving(version).service.store(0, command)).rejects.toMatchObject({ code });
});

test.each([
  ['time', 'unavailable'],
  ['of a later release', 'precondition_failed'],
  ['post', 'disk_full'],
])('the call "%s" ends with %s', async (method, code) => {
  await expect(serving().service.call({ method })).rejects.toMatchObject({ code });
});

test('a call for the hub is forwarded only once', async () => {
  const call = encodeJson({ method: 'unsubscribe', topic: 't', member: 'm', poll: 1 });
  expect(await serving().answers[0](undefined, call)).toMatchObject({ error: { code: 'not_primary' } });
});
