/** Writes the configuration of each client into a temporary home directory. */
import {
  chmodSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { PassThrough } from 'node:stream';
import { parse as parseJsonWithComments } from 'jsonc-parser';
import { parse as parseToml } from 'smol-toml';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { readNote, writeNote } from '../../agents/noted-models.js';
import { clientNames } from '@engram/agents/setup/client-names';
import { clients } from '@engram/agents/setup/clients';
import { serverEntry } from '@engram/agents/setup/entries';
import { json } from '@engram/agents/setup/json-text';
import { edited } from '@engram/agents/setup/part';
import type { Path } from '@engram/agents/setup/syntax';
import { nodeCommand } from '@engram/agents/setup/start-command';
import { run, type FakeCli, type FakeCliOptions } from '../../../test/fake-cli.js';
import { userDirectory } from '@engram/terminal/home-paths';

/** A stand-in for the built program, so that these tests need no build. `check-installed.mjs` has the real one. */
const standIn = mkdtempSync(join(tmpdir(), 'engram-program-'));
const programFile = join(standIn, 'bin/engram.js');
beforeAll(() => {
  for (const folder of ['bin', 'dist']) mkdirSync(join(standIn, folder));
  writeFileSync(join(standIn, 'package.json'), '{"name":"@engram/server","version":"1.0.0"}');
  writeFileSync(join(standIn, 'dist/main.js'), '');
  writeFileSync(
    programFile,
    `require('fs').writeFileSync(process.env.HOME + '/was-called', process.argv.slice(2).join(' '));
    if (process.env.FAILS_WITH) console.error(process.env.FAILS_WITH), process.exit(1);`,
  );
});
afterAll(() => rmSync(standIn, { recursive: true }));

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'engram-setup-'));
  vi.stubGlobal('fetch', () => Promise.reject(new Error('no node runs here')));
});
afterEach(() => {
  vi.unstubAllGlobals();
  rmSync(home, { recursive: true });
});

const setup = (argv: readonly string[], { env, ...options }: FakeCliOptions = {}) =>
  run(['setup', ...argv], { ...options, programFile, env: { HOME: home, ...env } });

function write(name: string, text: string): void {
  mkdirSync(dirname(join(home, name)), { recursive: true });
  writeFileSync(join(home, name), text);
}

const read = (name: string): string => readFileSync(join(home, name), 'utf8');

/** All files with their content, except the certificate that marks the agents' directory. */
function files(): Record<string, string> {
  const names = readdirSync(home, { recursive: true, withFileTypes: true }).filter(
    (entry) => !entry.isDirectory() && !entry.parentPath.endsWith('local-tls'),
  );
  return Object.fromEntries(
    names.map(({ parentPath, name }) => [
      join(parentPath, name).slice(home.length + 1),
      readFileSync(join(parentPath, name), 'utf8'),
    ]),
  );
}

const withoutCopies = () =>
  Object.fromEntries(Object.entries(files()).filter(([name]) => !name.endsWith('.before-engram')));

const target = ['--data-dir', '/memories', '--space', 'work'];
const started = nodeCommand(programFile, ['mcp', ...target]);
const hook = (client: string) => ({
  type: 'command',
  command: `${started.command} ${programFile} remind --for ${client} ${target.join(' ')}`,
  timeout: 20,
});

/** Files of a user with habits of their own, and what they mean after the setup. */
const cases: Record<(typeof clientNames)[number], readonly (readonly [file: string, before: string, after: object])[]> =
  {
    'claude-code': [
      [
        '.claude.json',
        '{\n  "numStartups": 4,\n  "mcpServers": { "other": { "command": "x" } }\n}',
        { numStartups: 4, mcpServers: { other: { command: 'x' }, engram: { type: 'stdio', ...started } } },
      ],
      [
        '.claude/settings.json',
        '{\n\t"hooks": {\n\t\t"SessionStart": []\n\t}\n}\n',
        { hooks: { SessionStart: [{ matcher: 'startup|clear|compact', hooks: [hook('claude-code')] }] } },
      ],
    ],
    'claude-desktop': [['.config/Claude/claude_desktop_config.json', '{}', { mcpServers: { engram: started } }]],
    cursor: [
      ['.cursor/mcp.json', '\uFEFF{"mcpServers":{"other":{}}}', { mcpServers: { other: {}, engram: started } }],
      [
        '.cursor/hooks.json',
        '{"version":1,"hooks":{"stop":[]}}',
        {
          version: 1,
          hooks: { stop: [], sessionStart: [{ command: hook('cursor').command, timeout: 20 }] },
        },
      ],
    ],
    vscode: [
      [
        '.copilot/mcp-config.json',
        '{\r\n    // Mine\r\n    "mcpServers": {\r\n        "other": {}, // the best\r\n    },\r\n}\r\n',
        { mcpServers: { other: {}, engram: { type: 'stdio', ...started } } },
      ],
      ['.copilot/hooks/engram.json', '', { hooks: { SessionStart: [hook('vscode')] } }],
    ],
    codex: [
      [
        '.codex/config.toml',
        'model = "o" # mine\n\n[[hooks.Stop]]\nhooks = []\n\n[mcp_servers.other]\ncommand = "x"',
        {
          model: 'o',
          mcp_servers: { other: { command: 'x' }, engram: started },
          hooks: {
            Stop: [{ hooks: [] }],
            SessionStart: [{ matcher: 'startup|clear|compact', hooks: [hook('codex')] }],
          },
        },
      ],
    ],
    opencode: [
      [
        '.config/opencode/opencode.jsonc',
        '{\n  // Mine\n  "mcp": {}\n}\n',
        { mcp: { engram: { type: 'local', command: [started.command, ...started.args], enabled: true } } },
      ],
    ],
  };

const parse = (file: string): unknown => {
  const text = read(file).replace('\uFEFF', '');
  return file.endsWith('.toml') ? parseToml(text) : parseJsonWithComments(text, [], { allowTrailingComma: true });
};

describe.each(clientNames)('%s', (client) => {
  test('gets the server and the hook beside what is there, twice without a change, and gives every byte back', async () => {
    for (const [file, before] of cases[client]) write(file, before);
    const original = files();
    const { code, out, err } = await setup([client, ...target, '--yes']);
    expect([code, err]).toEqual([0, '']);
    for (const [file, before, after] of cases[client]) {
      expect(parse(file), file).toEqual(after);
      expect(read(`${file}.before-engram`)).toBe(before);
      expect(out).toContain(`changed ${join(home, file)}; as it was: ${join(home, file)}.before-engram\n`);
    }
    const written = files();
    expect((await setup([client, ...target, '--yes'])).out).toMatch(/ is set up already; nothing changed\n$/);
    expect(files()).toEqual(written);
    expect(await setup([client, '--remove', '--yes'])).toMatchObject({ code: 0, err: '' });
    expect(withoutCopies()).toEqual(original);
    for (const [file] of cases[client]) expect(read(`${file}.before-engram`)).toBe(written[file]);
  });

  test('gets new files where it has none, and loses them again', async () => {
    await setup([client, '--yes']);
    expect(Object.keys(files())).toHaveLength(client === 'codex' ? 1 : cases[client].length);
    await setup([client, ...target, '--yes']);
    await setup([client, '--remove', '--yes']);
    expect(withoutCopies()).toEqual({});
  });
});

describe('what others have changed since', () => {
  test('stays when the setup is removed', async () => {
    write('.claude.json', '{"a":1}');
    await setup(['claude-code', '--yes']);
    // As Claude Code writes the file.
    const { mcpServers, ...rest } = JSON.parse(read('.claude.json')) as Record<string, object>;
    write('.claude.json', JSON.stringify({ ...rest, b: 2, mcpServers: { other: {}, ...mcpServers } }, null, 2));
    const group = JSON.parse(read('.claude/settings.json')) as { hooks: { SessionStart: { hooks: object[] }[] } };
    group.hooks.SessionStart[0]!.hooks.push({ type: 'command', command: 'date' });
    write('.claude/settings.json', JSON.stringify(group));
    await setup(['claude-code', '--yes', ...target]);
    expect(JSON.parse(read('.claude/settings.json'))).toEqual({
      hooks: {
        SessionStart: [
          { matcher: 'startup|clear|compact', hooks: [hook('claude-code'), { type: 'command', command: 'date' }] },
        ],
      },
    });
    await setup(['claude-code', '--remove', '--yes']);
    expect(JSON.parse(read('.claude.json'))).toEqual({ a: 1, b: 2, mcpServers: { other: {} } });
    expect(JSON.parse(read('.claude/settings.json'))).toEqual({
      hooks: { SessionStart: [{ matcher: 'startup|clear|compact', hooks: [{ type: 'command', command: 'date' }] }] },
    });
  });

  test('stays when the setup is repeated with other options, also in the entry of Engram', async () => {
    await setup(['claude-desktop', '--yes']);
    const file = '.config/Claude/claude_desktop_config.json';
    const env = { ENGRAM_KEY: 'engram_x' };
    write(file, JSON.stringify({ mcpServers: { engram: { ...started, env } } }));
    await setup(['claude-desktop', '--yes', '--url', 'https://engram.example:7432']);
    const args = [programFile, 'mcp', '--url', 'https://engram.example:7432'];
    expect(JSON.parse(read(file))).toEqual({ mcpServers: { engram: { command: started.command, args, env } } });
  });
});

describe('nothing is written', () => {
  test.each<[string, string, string, RegExp]>([
    ['a broken file', 'cursor', '{"mcpServers":\n{,}}', /mcp\.json cannot be changed: line 2: /],
    ['a list', 'cursor', '[]', /mcp\.json cannot be changed: it is not a JSON object/],
    ['another type than expected', 'cursor', '{"mcpServers":[]}', /mcpServers is not an object/],
    ['a key that is there twice', 'cursor', '{"mcpServers":{},"mcpServers":{}}', /"mcpServers" is there twice/],
    ['UTF-16', 'cursor', '{\0}\0', /its encoding is not UTF-8/],
    ['a table in the place of hooks', 'codex', '[hooks.SessionStart]', /hooks\.SessionStart is not an array/],
    [
      'another program of this name',
      'cursor',
      '{"mcpServers":{"engram":{"command":"engram","args":["mcp","--tools=agent"]}}}',
      /mcpServers\.engram is there already, and starts another program/,
    ],
    ['a broken TOML file', 'codex', '\na = ', /config\.toml cannot be changed: line 2: /],
    [
      'a server of this name in TOML',
      'codex',
      '[mcp_servers.engram]\ncommand = "x"\n',
      /mcp_servers\.engram is there already, and starts another program/,
    ],
  ])('over %s', async (_what, client, text, message) => {
    write(client === 'codex' ? '.codex/config.toml' : '.cursor/mcp.json', text);
    const before = files();
    const { code, err } = await setup([client, '--yes']);
    expect([code, err]).toEqual([1, expect.stringMatching(message)]);
    expect(err).toMatch(/\nhint: .*Nothing was written\.\n$/);
    expect(files()).toEqual(before);
  });

  test('with --print, without a terminal to ask on, and when the user does not say yes', async () => {
    const shown = await setup(['cursor', '--print']);
    expect([shown.code, shown.out]).toEqual([0, expect.stringContaining(`${join(home, '.cursor/mcp.json')}\n  + {\n`)]);
    expect(await setup(['cursor'])).toMatchObject({ code: 2, err: expect.stringContaining('Add --yes') as string });
    const asked = await setup(['cursor'], { isTTY: true, stdin: '\n' });
    expect(asked).toMatchObject({ code: 0, err: 'Make these changes? [y/N] ' });
    expect(asked.out).toMatch(/nothing changed\n$/);
    expect(files()).toEqual({});
    await setup(['cursor'], { isTTY: true, stdin: 'y\n' });
    expect(Object.keys(files())).toHaveLength(2);
  });
});

test('a configuration that is a link into a repository stays one', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows a symbolic link needs a privilege');
  write('dotfiles/mcp.json', '{}');
  mkdirSync(join(home, '.cursor'));
  symlinkSync('../dotfiles/mcp.json', join(home, '.cursor/mcp.json'));
  await setup(['cursor', '--no-hook', '--yes']);
  expect(lstatSync(join(home, '.cursor/mcp.json')).isSymbolicLink()).toBe(true);
  expect(read('dotfiles/mcp.json')).toContain('engram.js');
  expect(Object.keys(files())).not.toContain('.cursor/hooks.json');
});

test('a read-only file is named before it is changed', async () => {
  write('.cursor/mcp.json', '{}');
  chmodSync(join(home, '.cursor/mcp.json'), 0o444);
  const { out } = await setup(['cursor', '--print']);
  expect(out.match(/\w+\.json is read-only/g)).toEqual(['mcp.json is read-only']);
});

test.each(['// mine', '/* mine */\r\n'])('a file with only the comment %j keeps it', async (comment) => {
  const file = '.config/opencode/opencode.jsonc';
  write(file, comment);
  await setup(['opencode', '--yes']);
  expect(read(file).startsWith(comment)).toBe(true);
  expect(parseJsonWithComments(read(file))).toHaveProperty('mcp.engram');
  await setup(['opencode', '--remove', '--yes']);
  expect(read(file)).toBe(comment);
});

test('a link whose target does not exist yet stays one, and a file keeps its mode', async ({ skip }) => {
  skip(process.platform === 'win32', 'on Windows a symbolic link needs a privilege');
  write('.cursor/hooks.json', '{"version":1}');
  chmodSync(join(home, '.cursor/hooks.json'), 0o640);
  symlinkSync('../dotfiles/mcp.json', join(home, '.cursor/mcp.json'));
  await setup(['cursor', '--yes']);
  expect(read('dotfiles/mcp.json')).toContain('engram');
  for (const file of ['hooks.json', 'hooks.json.before-engram'])
    expect(statSync(join(home, '.cursor', file)).mode & 0o777).toBe(0o640);
  await setup(['cursor', '--remove', '--yes']);
  expect([lstatSync(join(home, '.cursor/mcp.json')).isSymbolicLink(), read('.cursor/mcp.json')]).toEqual([
    true,
    '{\n}\n',
  ]);
});

describe('entries are known by what they start', () => {
  const key = `engram_${'a'.repeat(40)}`;
  test.each([
    { command: 'engram', args: ['mcp'] },
    { command: 'C:\\npm\\engram.cmd', args: ['mcp', '--space=old'] },
    { command: 'sh', args: ['-c', 'npx -y @engram/server@latest mcp'] },
    { type: 'http', url: 'https://engram.example:7432/mcp?space=a', headers: { Authorization: `Bearer ${key}` } },
  ])('%j', async (engram) => {
    const work = { command: 'engram', args: ['mcp', '--space', 'work'] };
    const text = JSON.stringify({ mcpServers: { engram: { ...engram, disabled: true }, work } });
    write('.cursor/mcp.json', text);
    const { out } = await setup(['cursor', '--yes', ...target]);
    expect(parse('.cursor/mcp.json')).toEqual({ mcpServers: { engram: { ...started, disabled: true }, work } });
    expect(out.includes('add --url https://engram.example:7432/mcp.')).toBe('url' in engram);
    expect(out).not.toContain(key);
    write('.cursor/mcp.json', text);
    await setup(['cursor', '--yes', '--remove']);
    expect(parse('.cursor/mcp.json')).toEqual({ mcpServers: { work } });
  });

  test('hooks of the user that run Engram stay', async () => {
    const theirs = [
      'node /opt/bin/engram.js export --output notes.jsonl',
      'engram remind handbook --for cursor',
      'engram remind --space team',
      'git fetch && engram remind --for cursor',
    ].map((command) => ({ command }));
    const ours = [
      'engram remind',
      `"C:\\Program Files\\node.exe" "C:\\a b\\bin\\engram.js" remind --for cursor`,
      `& 'C:\\node.exe' 'C:\\O''Neil & Co\\bin\\engram.js' remind --for cursor`,
    ].map((command) => ({ command, timeout: 5 }));
    write('.cursor/hooks.json', JSON.stringify({ hooks: { sessionStart: [...ours, ...theirs] } }));
    await setup(['cursor', '--yes', ...target]);
    const renewed = { command: hook('cursor').command, timeout: 5 };
    expect(parse('.cursor/hooks.json')).toEqual({ hooks: { sessionStart: [renewed, ...theirs] } });
    await setup(['cursor', '--yes', '--remove']);
    expect(parse('.cursor/hooks.json')).toEqual({ hooks: { sessionStart: theirs } });
  });
});

test('what Codex has put between the comments of release 38f1757c stays, and the copy has it too', async () => {
  const [docs, features] = ['\n[mcp_servers.docs]\ncommand = "docs"\n', '\n[features]\nmemories = true\n'];
  const ours = ({ command, args }: typeof started, line: string) =>
    `[mcp_servers.engram]\ncommand = "${command}"\nargs = [ "${args.join('", "')}" ]\nrequired = true\n${docs}\n[[hooks.SessionStart]]\n\n[[hooks.SessionStart.hooks]]\ncommand = "${line}"\n${features}`;
  const tables = ours(
    { command: 'node', args: ['/old/bin/engram.js', 'mcp'] },
    'node /old/bin/engram.js remind --for codex',
  );
  const old = `model = "o"\n\n# engram setup: from here\n${tables}# engram setup: to here\n`;
  for (const [options, wanted] of [
    [target, `model = "o"\n\n${ours(started, hook('codex').command)}`],
    [['--remove'], `model = "o"\n${docs}${features}`],
  ] as const) {
    write('.codex/config.toml', old);
    const { out } = await setup(['codex', '--yes', ...options]);
    expect(read('.codex/config.toml')).toBe(wanted);
    expect(read('.codex/config.toml.before-engram')).toBe(old);
    expect(out).not.toMatch(/docs|features/);
  }
});

test('an edit that would change another setting is refused', () => {
  const careless = { ...json, set: (_text: string, path: Path, value: unknown) => json.set('{}', path, value) };
  const part = { file: 'mcp.json', syntax: careless, entries: [serverEntry(['mcpServers'], started)] };
  expect(() => edited(part, '{"theme":"dark"}', false)).toThrow('without changing other settings');
});

test.each([
  ['--space', 'MyProject'],
  ['--url', '127.0.0.1:7432'],
  ['--url', 'https://engram.example/mcp?space=a'],
])('%s %s is refused, because the server would not start', async (...option) => {
  expect((await setup(['cursor', '--yes', ...option])).err).toContain(option[1]);
  expect(files()).toEqual({});
});

test.runIf(process.platform === 'linux')(
  'server and hook get what the environment says, which a client may not pass on',
  { meta: { skipReason: 'it needs Linux' } },
  async () => {
    const times = (text: string) => read('.codex/config.toml').split(text).length - 1;
    await setup(['codex', '--yes'], { env: { XDG_DATA_HOME: '~/data' } });
    expect(times(join(home, 'data/engram'))).toBe(2);
    await setup(['codex', '--yes', '--url', 'https://engram.example'], { env: { ENGRAM_CA: '~/ca.crt' } });
    expect([times(join(home, 'ca.crt')), times('--data-dir')]).toEqual([2, 0]);
    // Without --data-dir, the server of Codex has used the default directory.
    write('.codex/config.toml', '[mcp_servers.engram]\ncommand = "engram"\nargs = ["mcp"]');
    write('.local/share/engram/local-tls/cert.pem', '');
    const { out } = await setup(['codex', '--print'], { env: { XDG_DATA_HOME: '~/data' } });
    expect(out).toContain(`add --data-dir ${join(home, '.local/share/engram')}.`);
  },
);

test('the hook of Codex joins the others in hooks.json, because Codex warns of two places', async () => {
  write('.codex/hooks.json', '{"hooks":{}}');
  await setup(['codex', '--yes']);
  expect(parse('.codex/config.toml')).not.toHaveProperty('hooks');
  expect(read('.codex/hooks.json')).toContain('remind --for codex');
});

test('what Codex writes behind the tables of Engram stays where it is', async () => {
  await setup(['codex', '--yes']);
  const written = read('.codex/config.toml');
  write('.codex/config.toml', `${written}\n[projects.x]\ntrust_level = "trusted"\n`);
  expect((await setup(['codex', '--yes'])).out).toMatch(/nothing changed\n$/);
  await setup(['codex', '--remove', '--yes']);
  expect(parse('.codex/config.toml')).toEqual({ projects: { x: { trust_level: 'trusted' } } });
});

test('OpenCode has one entry, also if its second file is newer than the setup', async () => {
  await setup(['opencode', '--yes']);
  write('.config/opencode/opencode.jsonc', '{}');
  await setup(['opencode', '--yes']);
  expect(read('.config/opencode/opencode.jsonc')).toContain('engram.js');
  expect(read('.config/opencode/opencode.json')).not.toContain('engram');
});

test('paths are absolute, ENGRAM_URL is written, and a key never is', async () => {
  const env = { ENGRAM_URL: 'http://10.0.0.5:7432', ENGRAM_KEY: 'engram_secret' };
  const { out } = await setup(['cursor', '--yes', '--data-dir', 'here'], { env });
  expect(out).toMatch(/note: the key in ENGRAM_KEY is not written\./);
  expect(Object.values(files()).join()).not.toContain('engram_secret');
  const { mcpServers } = JSON.parse(read('.cursor/mcp.json')) as { mcpServers: { engram: { args: string[] } } };
  expect(mcpServers.engram.args.slice(2)).toEqual([
    '--url',
    'http://10.0.0.5:7432',
    '--data-dir',
    join(process.cwd(), 'here'),
  ]);
});

test('a setup that leaves out where the memories were warns of it', async () => {
  await setup(['codex', '--yes', '--space', 'work', '--data-dir', home]);
  expect((await setup(['codex', '--print', '--space', 'other'])).out.match(/^warning: without \S+/gm)).toEqual([
    'warning: without --data-dir,',
  ]);
});

describe('with a copy of its own', () => {
  test.each(['--install', '--npx'])('%s makes it once, and clients start it by its path', async (option) => {
    expect((await setup(['cursor', '--yes', option])).out).toContain('+ a copy of this Engram');
    expect((await setup(['claude-desktop', '--yes', option])).out).not.toContain('+ a copy of this Engram');
    const [script, ...others] = Object.keys(files()).filter((name) => name.endsWith('engram.js'));
    expect([read(script!), others]).toEqual([readFileSync(programFile, 'utf8'), []]);
    for (const file of ['.cursor/mcp.json', '.cursor/hooks.json']) {
      expect(read(file)).toContain(join(home, script!));
      expect(read(file)).not.toContain('npx');
    }
  });

  test('one that cannot be made changes no client', async () => {
    write(relative(home, join(userDirectory({ HOME: home }), 'program')), 'a file is in the way');
    expect((await setup(['cursor', '--yes', '--install'])).code).toBe(1);
    expect(files()).not.toHaveProperty(['.cursor/mcp.json']);
  });
});

describe('with models', () => {
  const failing = { env: { FAILS_WITH: 'no such model' } };
  const serverArgs = (): string =>
    (JSON.parse(read('.cursor/mcp.json')) as { mcpServers: { engram: typeof started } }).mcpServers.engram.args.join(
      ' ',
    );

  test('they are fetched with the command that the client gets', async () => {
    const options = `--data-dir ${userDirectory({ HOME: home })} --embedder e5 --reranker ${home}`;
    const done = await setup(['cursor', '--yes', '--embedder', 'e5', '--reranker', relative('.', home)]);
    expect(done.code).toBe(0);
    expect(read('was-called')).toBe(`fetch-models ${options}`);
    expect(serverArgs()).toBe(`${programFile} mcp ${options}`);
  });

  test('one that cannot be had leaves the client as it was', async () => {
    const failed = await setup(['cursor', '--yes', '--embedder', 'e5'], failing);
    expect(failed).toMatchObject({ code: 1, err: expect.stringMatching(/no such model\nerror: nothing was written/) });
    expect(Object.keys(files())).toEqual(['was-called']);
  });

  test('`none` fetches nothing, and replaces what an earlier setup wrote', async () => {
    await setup(['cursor', '--yes', '--embedder', 'e5']);
    expect((await setup(['cursor', '--yes', '--embedder', 'none'], failing)).code).toBe(0);
    expect(serverArgs()).toMatch(/engram\.js mcp --data-dir .* --embedder none$/);
  });

  test('a mistyped name is refused before anything is fetched', async () => {
    const refused = await setup(['cursor', '--yes', '--embedder', 'minlm']);
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining('minilm, e5') });
    expect(files()).toEqual({});
  });

  test('those that stay in use without being named are mentioned', async () => {
    await writeNote(home, 'models', { reranker: 'mxbai' });
    const { out } = await setup(['cursor', '--print', '--data-dir', home]);
    expect(out).toContain('keep using the reranker mxbai; --reranker none ends that');
  });

  test('another embedder than before comes with what that means for the spaces', async () => {
    await writeNote(home, 'models', { embedder: 'minilm' });
    const said = async (model: string) =>
      (await setup(['cursor', '--print', '--data-dir', home, '--embedder', model])).out;
    expect(await said('e5')).toContain('vectors of minilm will be searched by words');
    expect(await said('minilm')).not.toContain('reembed');
  });

  test('they hold for all clients at once', async () => {
    await setup(['cursor', '--yes', '--embedder', 'e5', '--data-dir', home]);
    expect(await readNote(home, 'models')).toEqual({ embedder: 'e5' });
  });

  /** A terminal in which the user types this and then ends the input. */
  const typing = (text: string) => ({
    isTTY: true,
    stdin: Object.assign(new PassThrough().end(text), { isTTY: true }),
  });

  test('a terminal is offered one with its costs, and a yes is the same as the option', async () => {
    const { code, err } = await setup(['cursor'], typing('y\ny\n'));
    expect([code, err]).toEqual([
      0,
      expect.stringMatching(/134 MB.*GB of RAM.*multilingual.*Use the model\? \[y\/N\] Make these/s),
    ]);
    expect(read('was-called')).toMatch(/^fetch-models .* --embedder e5$/);
    expect(serverArgs()).toMatch(/ --embedder e5$/);
  });

  test.each([
    ['claude-code', '.claude/settings.json'],
    ['codex', '.codex/config.toml'],
    ['vscode', '.copilot/hooks/engram.json'],
  ])('%s is offered the hook for prompts, which then stays until it is turned off', async (client, file) => {
    const { err } = await setup([client], typing(client === 'claude-code' ? 'n\ny\n\ny\n' : 'n\ny\ny\n'));
    expect(err).toContain('Recall for each prompt? [y/N] ');
    const { hooks } = (file.endsWith('toml') ? parseToml : JSON.parse)(read(file));
    const hook = {
      type: 'command',
      command: expect.stringContaining(`remind --on prompt --for ${client}`),
      timeout: 5,
    };
    expect(hooks.UserPromptSubmit).toEqual([client === 'vscode' ? hook : { hooks: [hook] }]);
    expect((await setup([client, '--yes'])).out).toContain('is set up already');
    await setup([client, '--yes', '--no-hook']);
    expect(read(file)).toContain('--on prompt');
    expect(read(file)).not.toContain('remind --for');
    await setup([client, '--yes', '--no-prompt-hook']);
    expect(read(file)).not.toContain('--on');
    await setup([client, '--yes', '--prompt-hook']);
    await setup([client, '--yes', '--remove']);
    expect(files()).not.toHaveProperty([file]);
  });

  test('Claude Code is offered the capture, which is off by default and then stays until it is turned off', async () => {
    const captures = () => JSON.parse(read('.claude/settings.json')).hooks.SessionEnd;
    await setup(['claude-code', '--yes']);
    expect(captures()).toBeUndefined();
    expect((await setup(['claude-code'], typing('n\n\ny\ny\n'))).err).toContain('Capture each conversation? [y/N] ');
    await setup(['claude-code', '--yes', '--keep-secrets', ...target]);
    const command = `${started.command} ${programFile} capture ${target.join(' ')} --keep-secrets`;
    expect(captures()).toEqual([{ hooks: [{ type: 'command', command, timeout: 20 }] }]);
    await setup(['claude-code', '--yes', '--no-capture']);
    expect(captures()).toBeUndefined();
    expect((await setup(['cursor', '--yes', '--capture'])).code).toBe(2);
  });

  test('a lock needs a space, and is not dropped without a warning', async () => {
    expect((await setup(['cursor', '--yes', '--lock-space'])).code).toBe(2);
    await setup(['cursor', '--yes', '--lock-space', ...target]);
    expect(serverArgs()).toMatch(/--space work --lock-space$/);
    expect((await setup(['cursor', '--print', ...target])).out).toContain('was set up with --lock-space');
  });

  test("an earlier hook gets to run after a compaction, but not the user's own in its group", async () => {
    const [ours, theirs] = [
      { ...hook('claude-code'), timeout: 7 },
      { type: 'command', command: 'make notes' },
    ];
    const after = async (matcher: string, ...hooks: object[]) => {
      write('.claude/settings.json', JSON.stringify({ hooks: { SessionStart: [{ matcher, hooks }] } }));
      await setup(['claude-code', '--yes', ...target]);
      return JSON.parse(read('.claude/settings.json')).hooks.SessionStart;
    };
    const present = { matcher: 'startup|clear|compact', hooks: [ours] };
    expect(await after('startup|clear', ours)).toEqual([present]);
    expect(await after('startup|clear', ours, theirs)).toEqual([
      { matcher: 'startup|clear', hooks: [theirs] },
      present,
    ]);
    expect(await after('startup', ours)).toEqual([{ matcher: 'startup', hooks: [ours] }]);
    await setup(['codex', '--yes']);
    const wanted = read('.codex/config.toml');
    write('.codex/config.toml', wanted.replace('|compact', ''));
    await setup(['codex', '--yes']);
    expect(read('.codex/config.toml')).toBe(wanted);
  });

  test("the hook for prompts is refused for a client without one, and is not the user's own", async () => {
    expect((await setup(['cursor', '--yes', '--prompt-hook'])).code).toBe(2);
    const theirs = [{ hooks: [{ type: 'command', command: 'engram remind' }] }];
    write('.claude/settings.json', JSON.stringify({ hooks: { UserPromptSubmit: theirs } }));
    await setup(['claude-code', '--yes']);
    expect(JSON.parse(read('.claude/settings.json')).hooks.UserPromptSubmit).toEqual(theirs);
  });

  test('the default answer to the offer fetches nothing', async () => {
    await setup(['cursor'], typing('\ny\n'));
    expect(serverArgs()).not.toContain('--embedder');
    expect(files()).not.toHaveProperty('was-called');
  });

  test.each(['', 'y\n', 'y\nn\n'])('nothing is fetched or written if the input ends after %j', async (typed) => {
    const { code, out } = await setup(['cursor'], typing(typed));
    expect([code, out, files()]).toEqual([0, expect.stringMatching(/nothing changed\n$/), {}]);
  });

  test.each(['Use the model?', 'Make these changes?'])('Ctrl-C at "%s" ends setup', async (question) => {
    const stdin = Object.assign(new PassThrough(), { isTTY: true });
    if (question !== 'Use the model?') stdin.write('y\n');
    let cli: FakeCli | undefined;
    const ran = setup(['cursor'], { isTTY: true, stdin, onStart: (started) => (cli = started) });
    await expect.poll(() => cli!.printed.err, { timeout: 10_000 }).toContain(question);
    cli!.interrupt();
    expect([(await ran).code, files()]).toEqual([130, {}]);
  });

  test('none is offered if an option or an earlier choice decides, or if the input is a pipe', async () => {
    const asks = async (options: readonly string[], terminal: FakeCliOptions = typing('')) =>
      (await setup(['cursor', '--data-dir', home, ...options], terminal)).err.includes('Use the model?');
    const deciding = [
      '--embedder none',
      '--reranker mxbai',
      '--url http://127.0.0.1:1',
      '--print',
      '--remove',
      '--yes',
    ];
    for (const options of deciding) expect(await asks(options.split(' ')), options).toBe(false);
    expect(await asks([], { isTTY: true, stdin: '\n' })).toBe(false);
    expect(await asks([])).toBe(true);
    await writeNote(home, 'models', { embedder: 'e5' });
    expect(await asks([])).toBe(false);
  });

  test('they are refused for a node at a URL', async () => {
    const refused = await setup(['cursor', '--yes', '--embedder', 'e5'], { env: { ENGRAM_URL: 'http://node:7432' } });
    expect(refused).toMatchObject({ code: 2, err: expect.stringContaining('memory.embedder') });
    expect(files()).toEqual({});
  });
});

test('a node that runs on this machine is mentioned, with the option that uses it', async () => {
  vi.stubGlobal('fetch', () => Promise.resolve({ ok: true }));
  expect((await setup(['cursor', '--print'])).out).toMatch(
    /note: a node runs at .* add --url http:\/\/127\.0\.0\.1:7432\.\n$/,
  );
  expect((await setup(['cursor', '--print', '--url', 'http://x'])).out).not.toContain('note:');
});

test('on Windows the files are where Windows has them', () => {
  const env = { USERPROFILE: 'C:\\Users\\ada', APPDATA: 'C:\\Users\\ada\\AppData\\Roaming' };
  const machine = { platform: 'win32', env, exists: () => false, list: () => [] } as const;
  const places = clientNames.flatMap((name) =>
    clients[name]
      .parts(machine, { server: started, reminder: undefined })
      .map(({ file }) => file.slice(env.USERPROFILE.length)),
  );
  expect(places).toEqual([
    '\\.claude.json',
    '\\.claude\\settings.json',
    '\\AppData\\Roaming\\Claude\\claude_desktop_config.json',
    '\\.cursor\\mcp.json',
    '\\.cursor\\hooks.json',
    '\\.copilot\\mcp-config.json',
    '\\AppData\\Roaming\\Code\\User\\mcp.json',
    '\\.copilot\\hooks\\engram.json',
    '\\.codex\\config.toml',
    '\\.config\\opencode\\opencode.json',
  ]);
});

test("VS Code's server moves from its profile to the folder that COPILOT_HOME names, which gets the hooks too", async () => {
  const profile = '.config/Code/User/mcp.json';
  write(profile, JSON.stringify({ servers: { other: {}, engram: { type: 'stdio', ...started } } }));
  const { code } = await setup(['vscode', ...target, '--yes'], { env: { COPILOT_HOME: '~/pilot' } });
  expect(code).toBe(0);
  expect(parse(profile)).toEqual({ servers: { other: {} } });
  expect(parse('pilot/mcp-config.json')).toEqual({ mcpServers: { engram: { type: 'stdio', ...started } } });
  expect(parse('pilot/hooks/engram.json')).toEqual({ hooks: { SessionStart: [hook('vscode')] } });
  expect(Object.keys(files()).filter((file) => file.includes('.copilot'))).toEqual([]);
});

describe('on Windows', () => {
  const program = { command: 'C:\\Program Files\\node.exe', args: ['C:\\bin\\engram.js', 'remind'] };
  const parts = (name: (typeof clientNames)[number], packages: string[] = [], existing = /^$/) =>
    clients[name].parts(
      {
        platform: 'win32',
        env: { USERPROFILE: 'C:\\ada' },
        exists: (file) => existing.test(file),
        list: () => packages,
      },
      { server: started, reminder: program },
    );

  test('hooks are lines of PowerShell, and that of Claude Code needs no shell', () => {
    const written = (name: (typeof clientNames)[number]) => {
      const part = parts(name).at(-1)!;
      return JSON.stringify(part.syntax.read(edited(part, undefined, false)!));
    };
    for (const name of ['codex', 'cursor', 'vscode'] as const)
      expect(written(name)).toContain(JSON.stringify(`& 'C:\\Program Files\\node.exe' 'C:\\bin\\engram.js' remind`));
    expect(written('claude-code')).toContain(JSON.stringify({ type: 'command', ...program, timeout: 20 }));
  });

  test('Claude Desktop gets the file that its package reads', () => {
    const file = (packages: string[], existing?: RegExp) => parts('claude-desktop', packages, existing)[0]!.file;
    const classic = 'C:\\ada\\AppData\\Roaming\\Claude\\claude_desktop_config.json';
    const packaged = classic.replace('Roaming', 'Local\\Packages\\Claude_b2\\LocalCache\\Roaming');
    expect(file(['Claude-Data'])).toBe(classic);
    expect(file(['Claude_b2'])).toBe(packaged);
    expect(file(['Claude_b2'], /AppData.Roaming/)).toBe(classic);
    expect(file(['Claude_a1', 'Claude_b2'], /b2|AppData.Roaming/)).toBe(packaged);
    expect(() => file(['Claude_a1', 'Claude_b2'])).toThrow('installed twice');
  });
});
