/** The agents' memory beside a node at the default address, which only a network namespace has to spare. */
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { engramCommand } from '../harness/server-process.js';

/** Every process ends with the shell. */
const namespaces = ['--user', '--map-root-user', '--net', '--pid', '--mount-proc', '--fork', '--kill-child'];
const needsNamespace = {
  skip: spawnSync('unshare', [...namespaces, 'ip', 'link', 'set', 'lo', 'up'], { timeout: 60_000 }).status !== 0,
  meta: { skipReason: 'no network namespace can be created' },
};

const script = `
ip link set lo up
engram() { "$NODE" "$ENGRAM" "$@"; }
engram setup claude-code --yes --capture
"$NODE" "$ENGRAM" start --data-dir other --grpc-port 0 > other.log 2>&1 & server=$!
until engram status; do kill -0 $server || exit 1; done
engram import chat.jsonl 2> refusal; echo $? > refused
echo '{"transcript_path":"chat.jsonl"}' | engram capture
until grep -q failed .cache/engram/capture.log; do sleep 0.1; done
engram export --url http://127.0.0.1:7432 > of-other
kill $server
wait
engram recall layoff > recalled
`;

test('no chat reaches a node at the default address once agents are set up', needsNamespace, async () => {
  const home = mkdtempSync(join(tmpdir(), 'engram-choice-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true, maxRetries: 10 }));
  const record = { parentUuid: null, uuid: 'u', type: 'user', message: { content: 'Draft the layoff schedule' } };
  writeFileSync(join(home, 'chat.jsonl'), `${JSON.stringify(record)}\n`);
  const env = { PATH: process.env['PATH'], HOME: home, NODE: process.execPath, ENGRAM: engramCommand('build')[0] };
  await promisify(execFile)('unshare', [...namespaces, 'sh', '-c', script], {
    cwd: home,
    env,
    timeout: 120_000,
    killSignal: 'SIGKILL',
  });

  const read = (name: string) => readFileSync(join(home, name), 'utf8');
  expect(read('refused')).toBe('2\n');
  expect(read('refusal')).toContain(`${home}/.local/share/engram, or the node at http://127.0.0.1:7432`);
  expect(read('of-other')).toBe('');
  expect(read('recalled')).toContain('Draft the layoff schedule');
});
