import { describe, expect, onTestFinished, test } from 'vitest';
import { missing, startDnsmasq } from '../harness/local-servers.js';
import { root } from '../releases/releases.js';
import { examplesOf } from './readme.js';
import { runExample } from './run-example.js';

const examples = examplesOf('packages/discovery');
const exampleWith = (text: string): string => examples.findLast(({ code }) => code.includes(text))!.code;

test('the first example prints the output shown below it, and exits', async () => {
  expect(await runExample(examples[0]!.code, root)).toBe(examples[0]!.output);
});

test('the example for static seeds finds this machine', async () => {
  expect(await runExample(exampleWith('localhost:7946'), root)).toContain("'127.0.0.1:7946'");
});

test('the example for DNS finds the records of a server', async ({ skip }) => {
  const reason = missing('dnsmasq');
  skip(reason !== undefined, reason);
  const server = await startDnsmasq(['srv-host=_engram._tcp.test,node1.test,7947', 'host-record=node1.test,10.0.0.1']);
  onTestFinished(() => server.stop());
  const code = exampleWith('dnsSource').replace('127.0.0.1:5300', server.address);
  expect(await runExample(code, root)).toContain("endpoints: [ '10.0.0.1:7947' ]");
});

test('the example for multicast registers the node', async () => {
  const output = await runExample(exampleWith('multicastSource'), root);
  expect(output).toContain("{ registered: [ 'multicast' ], failures: [] }");
});

test('the example of a custom source reports that source', async () => {
  expect(await runExample(exampleWith('inventory'), root)).toContain("'10.0.0.8:7946': [ 'inventory' ]");
});

describe('the examples for registries exit normally without a registry, and report which one was not found', () => {
  test.each(['consul', 'etcd', 'kubernetes', 'aws'])('%s', async (source) => {
    const output = await runExample(exampleWith(`${source}Source`), root);
    expect(output).toContain('complete: false');
    expect(output).toContain(`source: '${source}'`);
  });
});
