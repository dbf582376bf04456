/** Which members count toward the health of a store. */
import { expect, test } from 'vitest';
import { statusReport } from '../../../src/open/command/status-report.js';
import { Directory, key, peers, Processes } from './processes.js';

const faults = {
  'whose disk is full': ({ process }) => void (process.diskIsFull = true),
  'that has failed': ({ node }) => node.driver.recovery.stop('a fault'),
};

/** The faulty member is a follower, and the client asks the other follower, which exchanges no entries with it. */
async function withFaultyMember(fault) {
  const world = new Processes(1, 0);
  const members = ['a', 'b', 'c'].map((id) => {
    const member = { process: undefined, node: undefined };
    const tuning = { beforeListen: ({ node }) => void (member.node = node) };
    member.process = world.add({ directory: new Directory(id), options: { peers, key, partitions: 1 }, tuning });
    return member;
  });
  await world.ready();
  const primary = members.find(({ node }) => node.driver.leads(0));
  const [faulty, { process: witness }] = members.filter((each) => each !== primary);
  faults[fault](faulty);
  await world.settle(witness.cluster.store().set('a', 1));
  await world.run(2_000);
  return { world, primary: primary.process, witness, faulty: faulty.node.id };
}

test.each(Object.keys(faults))('a member %s is one that the cluster has lost already', async (fault) => {
  const { world, witness } = await withFaultyMember(fault);
  expect(await world.settle(witness.cluster.health())).toMatchObject({ hasMajority: true, canLoseNode: false });
});

test.each(Object.keys(faults))(
  'the gauge and status count the replicas of a member %s as lacking @slow',
  async (fault) => {
    const { world, witness, faulty } = await withFaultyMember(fault);
    const status = await world.settle(witness.cluster.ask({ method: 'status' }));
    expect(status.metrics.partitions.underReplicated).toBe(1);
    expect(statusReport(status).lines).toContainEqual(expect.stringContaining(`Node ${faulty} cannot write: its`));
  },
);

test.each(Object.keys(faults))('a member %s is no part of a majority @slow', async (fault) => {
  const { world, primary, witness, faulty } = await withFaultyMember(fault);
  primary.kill();
  await world.run(6_000);
  const health = await world.settle(witness.cluster.health());
  expect(health.hasMajority).toBe(false);
  expect(health.problem).toContain(`Node ${faulty} `);
});

test('a ready() that waits logs what for', async () => {
  const world = new Processes(1, 0);
  const warnings = [];
  const log = { info() {}, error() {}, warn: (_, message) => warnings.push(message) };
  world.add({ directory: new Directory('a'), options: { peers, key, log } });
  await world.run(35_000);
  expect(warnings.filter((each) => each.startsWith('ready()'))).toEqual([
    expect.stringMatching(/^ready\(\) has not resolved: node a waits for: .*3/),
  ]);
});
