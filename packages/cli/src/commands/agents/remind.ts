import { resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramError } from '@engram/kernel';
import { Option, type Command } from 'commander';
import { readLocalAccess } from '@engram/api/access/local-access';
import type { Project } from '@engram/api/origins';
import { remembering, type Copy, type Search } from '@engram/api/repeats';
import { isOfAgents } from '../../agents/own-certificate.js';
import { clientNames, type ClientName } from '../../setup/client-names.js';
import type { ApiClient } from '../connection/api-client.js';
import { jsonText, print, type Cli } from '../cli.js';
import { homeOf, userDirectory } from '../home-paths.js';
import { readHookInput, type HookInput } from './hook-input.js';
import { notesAbout } from './project-notes.js';
import { directoryOfClient, projectOf } from './project.js';
import { withClient, type RemoteOptions } from '../connection/remote.js';
import { ShownNotes } from './shown-notes.js';

interface RemindOptions extends Pick<RemoteOptions, 'url' | 'apiKeyFile' | 'ca' | 'dataDir'> {
  readonly space?: string;
  readonly for?: ClientName;
  readonly on?: 'session' | 'prompt';
}

/** The client waits for it. */
const answerMs = 2_000;
/** The node of agents has usually ended since the last session. It starts in a few seconds. */
const startMs = 8_000;
/** A prompt goes ahead without memories after this time. */
const promptMs = 1_000;
/** A node then skips its reranker, which takes about a second. */
const promptRecallMs = 100;
/** A client sends its input at once. */
const inputMs = 200;

export function remindCommand(program: Command, cli: Cli): void {
  program
    .command('remind')
    .description('print a few memories about a project, for an agent that begins a session or gets a prompt')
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
      const notes = await (options.on === 'prompt' ? forPrompt : forSession)(cli, name, options);
      if (notes !== '') print(cli.stdout, options.for === undefined ? notes : jsonText(hookAnswer(options, notes)));
    });
}

async function forSession(cli: Cli, name: string | undefined, options: RemindOptions): Promise<string> {
  const [project, { conversation }] = await Promise.all([projectNamed(cli, name), inputIfAny(cli)]);
  const shown = new ShownNotes(cli.env, conversation, project);
  await shown.clear();
  const notes = await memoriesOf(cli, options, (search) => notesAbout(search, project));
  if (notes === undefined) return '';
  const said = (await import('./hook-text.js')).sessionText(project, notes);
  await shown.add(said.shown);
  return said.text;
}

async function forPrompt(cli: Cli, name: string | undefined, options: RemindOptions): Promise<string> {
  const { notesFor } = await import('./prompt-notes.js');
  const { prompt = '', cwd, conversation } = await readHookInput(cli);
  const project = await projectNamed(cli, name, cwd);
  const shown = new ShownNotes(cli.env, conversation, project);
  const matching = await memoriesOf(cli, options, (search) => notesFor(search, prompt, project));
  const notes = await shown.unseen(matching ?? []);
  await shown.add(notes);
  return notes.length === 0 ? '' : (await import('./hook-text.js')).promptText(notes);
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

/** The answer to a hook. Cursor has a form of its own. */
function hookAnswer({ for: client, on }: RemindOptions, notes: string): object {
  const hookEventName = on === 'prompt' ? 'UserPromptSubmit' : 'SessionStart';
  return client === 'cursor'
    ? { additional_context: notes }
    : { hookSpecificOutput: { hookEventName, additionalContext: notes } };
}

/** What `find` returns for the space, or undefined if there is no node or no such space. */
async function memoriesOf<Found>(
  cli: Cli,
  { url = cli.env['ENGRAM_URL'] || undefined, apiKeyFile, ca, dataDir, space, on }: RemindOptions,
  find: (search: Search) => Promise<Found>,
): Promise<Found | undefined> {
  const directory = dataDir ?? userDirectory(cli.env);
  // Before the first session, there is nothing to start a node for.
  if (url === undefined && !(await isOfAgents(directory)) && !(await readLocalAccess(directory))) return undefined;
  const place = url === undefined ? { dataDir: directory, timeout: startMs } : { url, timeout: answerMs };
  // The agent's own server keeps the node running, so a prompt never waits for a start.
  const isPrompt = on === 'prompt';
  const late = new AbortController();
  const timer = isPrompt ? setTimeout(() => late.abort(tooLate()), promptMs) : undefined;
  return withClient(
    { ...cli, interrupted: AbortSignal.any([cli.interrupted, late.signal]) },
    { ...place, mayStart: !isPrompt, ...(apiKeyFile !== undefined && { apiKeyFile }), ...(ca !== undefined && { ca }) },
    (client) => find(remembering(searchWith(client, space, isPrompt ? promptRecallMs : undefined))),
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

function searchWith(client: ApiClient, space: string | undefined, timeoutMs: number | undefined): Search {
  return async ({ text, tags, metadata, superseded }, limit) => {
    const cue = {
      ...(text !== undefined && { text }),
      ...(tags && { tags: [...tags] }),
      ...(metadata && { metadata }),
      ...(superseded && { superseded }),
    };
    const { memories, partial } = await client.recall({
      cue,
      limit,
      ...(timeoutMs !== undefined && { timeout_ms: timeoutMs }),
      ...(space !== undefined && { spaces: [space] }),
    });
    return {
      partial,
      memories: memories.map(({ id, content, tags, metadata, when, stored_at, score, confidence, context }) => ({
        memory: {
          id,
          content,
          tags,
          whenMs: Date.parse(when),
          storedAtMs: Date.parse(stored_at),
          ...(metadata && { metadata: metadata as NonNullable<Copy['metadata']> }),
        },
        score,
        confidence,
        ...(context === true && { context }),
      })),
    };
  };
}
