import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramError } from '@engram/kernel';
import { Option, type Command } from 'commander';
import { readLocalAccess } from '@engram/api/access/local-access';
import type { Project } from '@engram/agents/origins';
import { remembering, type Search } from '@engram/agents/repeats';
import { isOfAgents } from '../../agents/own-certificate.js';
import { clientNames, type ClientName } from '@engram/agents/setup/client-names';
import { jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { homeOf, userDirectory } from '@engram/terminal/home-paths';
import { readHookInput, type HookInput } from '@engram/agents/hooks/hook-input';
import { searchFor } from '@engram/contract/client/node-search';
import { factLeftBehind, notesAbout } from '@engram/agents/hooks/project-notes';
import { directoryOfClient, projectOf } from '@engram/agents/projects/project';
import { withClient } from '../connection/remote.js';
import type { RemoteOptions } from '@engram/terminal/remote-options';
import { ShownNotes } from '@engram/agents/hooks/shown-notes';

interface RemindOptions extends Pick<RemoteOptions, 'url' | 'apiKeyFile' | 'ca' | 'dataDir'> {
  readonly space?: string;
  readonly for?: ClientName;
  readonly on?: 'session' | 'prompt';
}

interface Reminder {
  readonly notes: string;
  /** For the user. */
  readonly notice?: string | undefined;
}

/** The client waits for it. The node of agents has usually ended since the last session, and starts in a few seconds. */
const answerMs = 8_000;
/** A prompt goes ahead without memories after this time. */
const promptMs = 1_000;
/** A node then skips its reranker, which takes about a second. */
const promptRecallMs = 100;
/** A client sends its input at once. */
const inputMs = 200;

export function remindCommand(program: Command, cli: Cli): void {
  program
    .command('remind')
    .description('print the facts of a project, for an agent that begins a session or gets a prompt')
    .argument('[project]', 'its name (default: that of the directory or its repository)')
    .option('--url <url>', 'node to ask (default: ENGRAM_URL, or the node of the data directory)')
    .option('--api-key-file <file>', 'file with the key to send (default: the key in ENGRAM_KEY, or none)')
    .option('--ca <file>', 'authority that issued its certificate (default: ENGRAM_CA)')
    .option('--data-dir <dir>', 'data directory of the node to query (default: the per-user data directory)')
    .option('--space <space>', 'where to look (default: default)')
    .addOption(new Option('--for <client>', 'print what this client expects of a hook').choices(clientNames))
    .addOption(
      new Option(
        '--on <event>',
        'with prompt: print what clearly matches the prompt on standard input (default: session)',
      ).choices(['session', 'prompt']),
    )
    .addHelpText(
      'after',
      '\n`engram setup` lets a client run this when a session begins. It prints nothing if there is nothing to say, waits only\nsome seconds, and always exits with 0, because a session has to begin without memories, too.',
    )
    .action(async (name: string | undefined, options: RemindOptions) => {
      const { notes, notice } = await (options.on === 'prompt' ? forPrompt : forSession)(cli, name, options);
      if (notes === '' && notice === undefined) return;
      print(cli.stdout, options.for === undefined ? notes : jsonText(hookAnswer(options, { notes, notice })));
    });
}

async function forSession(cli: Cli, name: string | undefined, options: RemindOptions): Promise<Reminder> {
  const [project, { conversation }] = await Promise.all([projectNamed(cli, name), inputIfAny(cli)]);
  const shown = new ShownNotes(cli.env, conversation, project);
  await shown.clear();
  const isClaudeCode = options.for === 'claude-code';
  const [notes, leftBehind] =
    (await memoriesOf(cli, options, project, (search) =>
      Promise.all([notesAbout(search, project), isClaudeCode ? factLeftBehind(search, project) : undefined]),
    )) ?? [];
  if (notes === undefined) return { notes: '' };
  const { leftBehindText, sessionText } = await import('@engram/agents/hooks/hook-text');
  const said = sessionText(project, notes, isClaudeCode ? ({ length }) => length : undefined);
  await shown.add(said.shown);
  return { notes: said.text, notice: leftBehind && leftBehindText(leftBehind) };
}

async function forPrompt(cli: Cli, name: string | undefined, options: RemindOptions): Promise<Reminder> {
  const { notesFor } = await import('@engram/agents/hooks/prompt-notes');
  const { prompt = '', cwd, conversation } = await readHookInput(cli);
  const project = await projectNamed(cli, name, cwd);
  const shown = new ShownNotes(cli.env, conversation, project);
  const isShown = await shown.read();
  const notes = (await memoriesOf(cli, options, project, (search) => notesFor(search, prompt, project, isShown))) ?? [];
  await shown.add(notes);
  return { notes: notes.length === 0 ? '' : (await import('@engram/agents/hooks/hook-text')).promptText(notes) };
}

/** A person or a script may run the hook for sessions, and leave its input open. */
async function inputIfAny(cli: Cli): Promise<HookInput> {
  if ('isTTY' in cli.stdin && cli.stdin.isTTY === true) return {};
  return Promise.race([readHookInput(cli).catch(() => ({})), pause(inputMs, {}, { ref: false })]);
}

async function projectNamed({ env }: Cli, name: string | undefined, cwd = '.'): Promise<Project | undefined> {
  const here = await projectOf(directoryOfClient(env) ?? resolve(cwd), homeOf(env));
  return name === undefined || name === here?.name ? here : { name, ids: [] };
}

/** The answer to a hook. Each client reads only its own fields. */
function hookAnswer({ for: client, on }: RemindOptions, { notes, notice }: Reminder): object {
  const hookEventName = on === 'prompt' ? 'UserPromptSubmit' : 'SessionStart';
  if (client === 'cursor') return { additional_context: notes };
  const hookSpecificOutput = { hookEventName, additionalContext: notes };
  // Copilot's runtime reads the first field, and the Local agent of VS Code the second.
  if (client === 'vscode') return { additionalContext: notes, hookSpecificOutput };
  return { hookSpecificOutput, systemMessage: notice };
}

/** What `find` returns for the space, or undefined if there is no node or no such space. */
async function memoriesOf<Found>(
  cli: Cli,
  { url = cli.env['ENGRAM_URL'] || undefined, apiKeyFile, ca, dataDir, space, on }: RemindOptions,
  project: Project | undefined,
  find: (search: Search) => Promise<Found>,
): Promise<Found | undefined> {
  const directory = dataDir ?? userDirectory(cli.env);
  // Before the first session, there is nothing to start a node for.
  if (url === undefined && !(await isOfAgents(directory)) && !(await readLocalAccess(directory))) return undefined;
  const place = url === undefined ? { dataDir: directory } : { url };
  // The agent's own server keeps the node running, so a prompt never waits for a start.
  const isPrompt = on === 'prompt';
  const late = new AbortController();
  const timer = isPrompt ? setTimeout(() => late.abort(tooLate()), promptMs) : undefined;
  return withClient(
    { ...cli, interrupted: AbortSignal.any([cli.interrupted, late.signal]) },
    {
      ...place,
      timeout: answerMs,
      mayStart: !isPrompt,
      ...(apiKeyFile !== undefined && { apiKeyFile }),
      ...(ca !== undefined && { ca }),
    },
    (client) => {
      const own = client.with({ owners: 'own' });
      const search = searchFor(project, own, space, isPrompt ? promptRecallMs : undefined);
      return find(remembering(search)).finally(() => own.close());
    },
  )
    .finally(() => clearTimeout(timer))
    .catch((error: unknown) => {
      if (error instanceof EngramError && error.code === 'space_not_found') return undefined;
      throw error;
    });
}

const tooLate = (): EngramError =>
  new EngramError('deadline_exceeded', `the node did not respond within ${promptMs} ms`, {
    hint: 'The prompt goes ahead without memories.',
  });
