import { existsSync, readdirSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join, resolve } from 'node:path';
import { EngramError } from '@engram/kernel';
import { Argument, type Command } from 'commander';
import { anywhere, isKnownName, modelRoles, noModel, type ModelNames } from '@engram/api/models/model-names';
import { merged, readNote, writeNote } from '../../agents/noted-models.js';
import { isOfAgents, ownCertificate } from '../../agents/own-certificate.js';
import { clientNames, type ClientName } from '@engram/agents/setup/client-names';
import type { Questions } from '@engram/agents/setup/questions';
import type { StartCommand } from '@engram/agents/setup/start-command';
import { print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { UsageError } from '@engram/common/usage-error';
import { choicesFor, withModelOptions } from '../server/fetch-models.js';
import { userDirectory } from '@engram/terminal/home-paths';
import { checkSpace, nodeUrl } from './mcp.js';
import { defaultUrl } from '../connection/remote.js';

interface SetupOptions extends ModelNames {
  readonly url?: string;
  readonly apiKeyFile?: string;
  readonly ca?: string;
  readonly dataDir?: string;
  readonly space?: string;
  readonly lockSpace?: boolean;
  readonly keepSecrets?: boolean;
  readonly install?: boolean;
  readonly npx?: boolean;
  readonly hook: boolean;
  readonly promptHook?: boolean;
  readonly capture?: boolean;
  readonly remove?: boolean;
  readonly print?: boolean;
  readonly yes?: boolean;
}

/** A node on this machine answers much sooner. */
const lookMs = 300;

export function setupCommand(program: Command, cli: Cli): void {
  withModelOptions(program.command('setup'))
    .description('add `engram mcp` and a hook for new sessions to the configuration of an agent client')
    .addArgument(new Argument('<client>', 'the program that runs your agents').choices(clientNames))
    .option('--url <url>', 'node for the client to use (default: ENGRAM_URL, or the node of the data directory)')
    .option('--api-key-file <file>', 'file with its key; the key itself is never written into a configuration')
    .option('--ca <file>', 'authority that issued its certificate (default: ENGRAM_CA)')
    .option('--data-dir <dir>', 'data directory for the client to use (default: the per-user data directory)')
    .option('--space <space>', 'space of calls that name none (default: default)')
    .option('--lock-space', 'refuse calls that name another space than --space')
    .option('--keep-secrets', 'let the tools and the capture keep passwords and tokens, instead of masking them')
    .option(
      '--install',
      'install a copy of Engram for your clients (default: if npx runs this; otherwise they start this program)',
    )
    .option('--npx', 'the same as --install: Engram is not on npm, so no client can start it through npx')
    .option('--no-hook', 'do not remind the agent of its memories when a session begins')
    .option('--prompt-hook', 'add the memories that clearly match a prompt to it (default: as it is set up)')
    .option('--no-prompt-hook', 'add no memories to prompts')
    .option('--capture', 'store each conversation when it ends (default: as it is set up, or else not)')
    .option('--no-capture', 'store no conversations')
    .option('--remove', 'remove what setup has written')
    .option('--print', 'only show the changes')
    .option('-y, --yes', 'do not ask')
    .addHelpText(
      'after',
      '\nShows every change before it is made, and keeps the rest of each file as it is. A copy of a changed file is beside it.\nIn a terminal, offers a model, the hook for prompts and the capture, unless they are named or in use.\nModels are fetched and tried first; the model `none` ends the use of one.',
    )
    .action(async (client: ClientName, options: SetupOptions) => {
      const questions = new (await import('@engram/agents/setup/questions')).Questions(cli);
      await setup(cli, questions, client, options).finally(() => questions.close());
    });
}

async function setup(cli: Cli, questions: Questions, name: ClientName, options: SetupOptions): Promise<void> {
  const [{ clients }, { makeChange, planChange }, { ownCopy }, commands] = await Promise.all([
    import('@engram/agents/setup/clients'),
    import('@engram/agents/setup/configuration-file'),
    import('@engram/agents/setup/own-copy'),
    import('@engram/agents/setup/start-command'),
  ]);
  const { programFile } = cli;
  const [{ describeChange }, { hasHook, optionsIn }] = await Promise.all([
    import('@engram/agents/setup/describe-change'),
    import('@engram/agents/setup/part'),
  ]);
  const { remove = false, install = options.npx ?? commands.runsUnderNpx(programFile) } = options;
  if (!remove && !existsSync(resolve(programFile, '../../dist/main.js')))
    throw new UsageError('this clone is not built', 'Run `npm run build` in its root directory first.');
  const client = clients[name];
  if (options.promptHook === true && client.hasPromptHooks !== true)
    throw new UsageError(
      `${client.title} has no hook that can add memories to a prompt`,
      'Leave --prompt-hook out. Its agents have the tool recall.',
    );
  if (options.capture === true && client.hasTranscripts !== true)
    throw new UsageError(`the conversations of ${client.title} cannot be captured`, 'Leave --capture out.');
  const target = remove ? [] : targetOf(cli, options);
  const secrets = options.keepSecrets === true ? ['--keep-secrets'] : [];
  const serving = [...target, ...(options.lockSpace === true ? ['--lock-space'] : []), ...secrets];
  const dataDirectory = resolve(options.dataDir ?? userDirectory(cli.env));
  const hasOwnNode = !remove && !target.includes('--url');
  const noted = hasOwnNode ? await readNote(dataDirectory, 'models') : {};
  const named =
    hasOwnNode && leavesModelOpen(options, noted)
      ? await (await import('../../setup/model-offer.js')).offerModel(cli, questions)
      : anywhere(options);
  const models = remove ? [] : modelsOf(named);
  if (models.length > 0 && target.includes('--url'))
    throw new UsageError(
      'a node at a URL has its own models',
      'Leave out --embedder and --reranker, and set memory.embedder and memory.reranker on that node.',
    );
  const needed = models.filter(([, model]) => model !== noModel).flat();
  const inUse = merged(named, noted);
  const copy = install && !remove ? ownCopy(userDirectory(cli.env), resolve(programFile, '../..')) : undefined;
  const missingCopy = copy?.isInstalled === false ? copy : undefined;
  const start = (...args: readonly string[]) => commands.nodeCommand(copy?.script ?? programFile, args);
  const wanted = { prompt: options.promptHook, end: options.capture };
  /** All files are read before the first one is written. */
  const plan = async () => {
    const parts = client.parts(
      { platform: process.platform, env: cli.env, exists: existsSync, list: namesIn },
      {
        server: start('mcp', ...serving, ...models.flat()),
        reminder: options.hook ? start('remind', '--for', name, ...target) : undefined,
        prompter: wanted.prompt ? start('remind', '--on', 'prompt', '--for', name, ...target) : undefined,
        capturer: wanted.end ? start('capture', ...target, ...secrets) : undefined,
      },
    );
    const planned = [];
    for (const part of parts) planned.push({ part, change: await planChange(part, remove) });
    return planned;
  };
  let plans = await plan();
  const possible = { prompt: client.hasPromptHooks, end: client.hasTranscripts };
  for (const on of ['prompt', 'end'] as const) {
    if (wanted[on] !== undefined || !possible[on] || remove) continue;
    const isInUse = plans.some(({ part, change }) => hasHook(part, change.before, on));
    const mayAsk = options.hook && options.yes !== true && options.print !== true;
    wanted[on] =
      isInUse || (mayAsk && (await (await import('@engram/agents/setup/hook-offers')).offerHook(cli, questions, on)));
    if (wanted[on]) plans = await plan();
  }
  const open = plans.filter(({ change: { before, after } }) => before !== after);
  for (const { part, change } of open) print(cli.stdout, describeChange(part.file, change));
  for (const { part } of open)
    if (isReadOnly(part.file))
      print(cli.stdout, `warning: ${part.file} is read-only. Setup changes it all the same, and leaves it read-only.`);
  if (hasOwnNode && options.dataDir === undefined) await mentionNode(cli);
  const earlier = open.map(({ part, change }) => optionsIn(part, change.before)).find((found) => found !== undefined);
  const dropped = earlier ? droppedOptions(await withImpliedDirectory(cli, name, earlier), serving, options) : [];
  for (const note of remove ? [] : [...dropped, ...missingFiles(options), ...modelNotes(named, noted)])
    print(cli.stdout, note);
  if (missingCopy) print(cli.stdout, `${missingCopy.directory}\n  + a copy of this Engram`);
  if (open.length === 0 && !missingCopy) {
    const state = remove ? 'has nothing of Engram in its configuration' : 'is set up already';
    return print(cli.stdout, `${client.title} ${state}; nothing changed`);
  }
  if (options.print === true) return;
  if (options.yes !== true) {
    if (cli.stdout.isTTY !== true)
      throw new UsageError(
        'nothing was written, because there is no terminal to confirm on',
        'Add --yes, or --print to only look.',
      );
    if (!(await questions.confirm('Make these changes?'))) return print(cli.stdout, 'nothing changed');
  }
  await missingCopy?.install();
  // As the client will, and not in this directory. So a mistake shows here, and no client waits for a download.
  if (needed.length > 0)
    await prepare(cli, 'fetching the models', start('fetch-models', '--data-dir', dataDirectory, ...needed), homedir());
  for (const { part } of open) {
    const backup = await makeChange(part, remove);
    print(cli.stdout, `changed ${part.file}${backup === undefined ? '' : `; as it was: ${backup}`}`);
  }
  if (remove)
    return print(
      cli.stdout,
      `kept for other clients: memories and models in ${dataDirectory}, and any copy of Engram in ${join(userDirectory(cli.env), 'program')}`,
    );
  // From now on, and not only from the first session, commands count this directory as the agents' memory.
  if (hasOwnNode && dataDirectory === userDirectory(cli.env)) await ownCertificate(dataDirectory);
  // They hold from the next start of the node on, also if another client starts it.
  if (models.length > 0 && existsSync(dataDirectory)) await writeNote(dataDirectory, 'models', inUse);
  print(cli.stdout, `next: ${client.next}`);
  if (cli.env['ENGRAM_KEY'] && target.includes('--url') && options.apiKeyFile === undefined)
    print(
      cli.stdout,
      `note: the key in ENGRAM_KEY is not written. Use --api-key-file, or ${name === 'codex' ? 'add env_vars = ["ENGRAM_KEY"] to the server: Codex passes no other variables on' : 'put it into the environment of the client'}.`,
    );
}

/** The options of `engram mcp` and `engram remind`. A client can have any working directory and another environment. */
function targetOf({ env }: Cli, options: SetupOptions): string[] {
  const { url = env['ENGRAM_URL'] || undefined, apiKeyFile, space } = options;
  const dataDir = options.dataDir ?? (url === undefined ? userDirectory(env) : undefined);
  const ca = options.ca ?? ((url?.startsWith('https:') && env['ENGRAM_CA']) || undefined);
  checkSpace(space, options.lockSpace);
  return [
    ...(url === undefined ? [] : ['--url', nodeUrl(url)]),
    ...(apiKeyFile === undefined ? [] : ['--api-key-file', resolve(apiKeyFile)]),
    ...(ca === undefined ? [] : ['--ca', resolve(ca)]),
    ...(dataDir === undefined ? [] : ['--data-dir', resolve(dataDir)]),
    ...(space === undefined ? [] : ['--space', space]),
  ];
}

function missingFiles({ apiKeyFile, ca }: SetupOptions): string[] {
  return [apiKeyFile, ca]
    .filter((file) => file !== undefined && !existsSync(file))
    .map((file) => `warning: ${resolve(file!)} does not exist, and the server does not start without it.`);
}

function isReadOnly(file: string): boolean {
  const found = statSync(file, { throwIfNoEntry: false });
  return found !== undefined && (found.mode & 0o200) === 0;
}

function namesIn(directory: string): readonly string[] {
  return existsSync(directory) ? readdirSync(directory) : [];
}

/** Codex gives a server only a few variables. So one that was set up without --data-dir has not seen XDG_DATA_HOME. */
async function withImpliedDirectory(
  { env }: Cli,
  name: ClientName,
  options: readonly string[],
): Promise<readonly string[]> {
  const directory = userDirectory({ ...env, XDG_DATA_HOME: undefined });
  const isImplied = name === 'codex' && !options.includes('--data-dir') && (await isOfAgents(directory));
  return isImplied ? [...options, '--data-dir', directory] : options;
}

/** Whether no option and no earlier choice decides about a model. */
function leavesModelOpen(options: SetupOptions, noted: ModelNames): boolean {
  const namesModel = modelRoles.some((role) => options[role] !== undefined);
  return !namesModel && noted.embedder === undefined && options.yes !== true && options.print !== true;
}

/** The options of `engram mcp` that name models, each with its value. */
function modelsOf(names: ModelNames): (readonly [option: string, model: string])[] {
  return modelRoles.flatMap((role) => {
    const model = names[role];
    if (model === undefined) return [];
    if (isKnownName(role, model) || existsSync(model)) return [[`--${role}`, model] as const];
    throw new UsageError(`--${role} ${model} is neither a known model nor a directory`, `Name ${choicesFor(role)}.`);
  });
}

/** Runs a command that must succeed before anything is written. */
async function prepare(
  { stderr, env, interrupted }: Cli,
  what: string,
  { command, args }: StartCommand,
  cwd: string,
): Promise<void> {
  const { spawn } = await import('node:child_process');
  print(stderr, `${what}; this can take some minutes`);
  const child = spawn(command, args, { cwd, env, signal: interrupted, stdio: ['ignore', 'pipe', 'pipe'] });
  for (const output of [child.stdout, child.stderr])
    output.setEncoding('utf8').on('data', (text: string) => stderr.write(text));
  const ended = await new Promise<number | string | null>((settle) => {
    child.once('error', ({ message }) => settle(message)).once('close', (status, signal) => settle(status ?? signal));
  });
  interrupted.throwIfAborted();
  if (ended !== 0)
    throw new EngramError(
      'unavailable',
      `nothing was written, because ${what} failed (${command} ended with ${ended})`,
      {
        hint: 'Fix the error above, and run this command again.',
      },
    );
}

/** A setup replaces the one before, with all its options. */
function droppedOptions(before: readonly string[], now: readonly string[], { dataDir }: SetupOptions): string[] {
  const valueIn = (options: readonly string[], name: string) => options.find((_, at) => options[at - 1] === name);
  const isDropped = (name: string): boolean => {
    const [old, value] = [valueIn(before, name), valueIn(now, name)];
    if (name !== '--data-dir') return old !== undefined && value === undefined;
    return old !== undefined && old !== value && dataDir === undefined && !before.includes('--url');
  };
  const flags = ['--lock-space', '--keep-secrets'].filter((flag) => before.includes(flag) && !now.includes(flag));
  return ['--url', '--data-dir', '--space', '--api-key-file', '--ca']
    .filter(isDropped)
    .map(
      (name) =>
        `warning: without ${name}, the client loses the memories that it has now. To keep them, add ${name} ${valueIn(before, name)}.`,
    )
    .concat(flags.map((flag) => `warning: the client was set up with ${flag}. To keep that, add it.`));
}

function modelNotes(named: ModelNames, noted: ModelNames): string[] {
  const staying = modelRoles.filter((role) => named[role] === undefined && noted[role] !== undefined);
  const { embedder } = merged(named, noted);
  const isOther = embedder !== undefined && noted.embedder !== undefined && embedder !== noted.embedder;
  return [
    ...staying.map(
      (role) => `note: these memories keep using the ${role} ${noted[role]}; --${role} ${noModel} ends that.`,
    ),
    ...(isOther
      ? [
          `note: spaces with vectors of ${noted.embedder} will be searched by words, until \`engram reembed\` has copied them.`,
        ]
      : []),
  ];
}

async function mentionNode({ stdout }: Cli): Promise<void> {
  const answer = await fetch(`${defaultUrl}/livez`, { signal: AbortSignal.timeout(lookMs) }).catch(() => undefined);
  if (answer?.ok)
    print(
      stdout,
      `note: a node runs at ${defaultUrl}. The client will have memories of its own; to use those of that node, add --url ${defaultUrl}.`,
    );
}
