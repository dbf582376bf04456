/** Recognises Engram in the configuration of a client by what an entry starts, whoever has written the entry. */
import { isTable } from './syntax.js';

export type HookEvent = 'session' | 'prompt' | 'end';

const program = /(?:^|[\\/])engram(?:\.(?:js|cmd|exe|ps1|git))?$|^@engram\/server(?:@.*)?$/i;
const options = /^--(?:url|api-key-file|ca|data-dir|space|embedder|reranker|for|on)$/;
const flags = ['--lock-space', '--keep-secrets'];
const word = /(?:'[^']*'|"[^"]*"|\\'|[^\s'"])+/g;

/**
 * The options of the `engram mcp` that a server starts. For the `/mcp` of a node, those that would lead there. Undefined for any
 * other server, also for another program called `engram` if its options show that.
 */
export function serverOptions(server: unknown): readonly string[] | undefined {
  if (!isTable(server)) return undefined;
  const { command, args = [], url } = server;
  if (command === undefined && typeof url === 'string') {
    const parsed = URL.parse(url);
    if (!parsed || !/\/mcp\/?$/.test(parsed.pathname)) return undefined;
    const space = parsed.searchParams.get('space');
    return ['--url', parsed.origin + parsed.pathname, ...(space === null ? [] : ['--space', space])];
  }
  const words = [command, args].flat().map(String);
  // A shell may get the whole command as one argument.
  return optionsOf('mcp', words) ?? optionsOf('mcp', wordsOf(words.join(' ')));
}

/** Whether a hook does what that of setup does, and no more. One that names a project, or runs anything else too, is the user's. */
export function isOwnHook(hook: unknown, on: HookEvent): boolean {
  if (!isTable(hook) || typeof hook['command'] !== 'string') return false;
  const { command, args } = hook;
  const line = command.replace(/^& /, '');
  const isScript = /^\w+=|[;&|<>`\n]|\$\(/.test(line.replace(/'[^']*'|"[^"]*"|\\'/g, ''));
  const words = Array.isArray(args) ? [command, ...args.map(String)] : isScript ? [] : wordsOf(line);
  if (on === 'end') return optionsOf('capture', words) !== undefined;
  const found = optionsOf('remind', words);
  if (found === undefined || (found.length > 0 && !found.includes('--for'))) return false;
  return (found.find((_, at) => found[at - 1] === '--on') ?? 'session') === on;
}

/** Names and values in turn, and flags. Undefined unless the words run this command, with nothing but its options. */
function optionsOf(name: 'mcp' | 'remind' | 'capture', words: readonly string[]): readonly string[] | undefined {
  const at = words.findIndex((one, index) => one === name && program.test(words[index - 1] ?? ''));
  if (at === -1) return undefined;
  const rest = words.slice(at + 1).flatMap((one) => /^(--[\w-]+)=(.*)$/s.exec(one)?.slice(1) ?? [one]);
  return rest.filter((one) => !flags.includes(one)).every((one, index) => index % 2 === 1 || options.test(one))
    ? rest
    : undefined;
}

/** The words of a line for sh, cmd or PowerShell, without their quotes. */
function wordsOf(line: string): string[] {
  return (line.match(word) ?? []).map((one) => one.replace(/'([^']*)'|"([^"]*)"|\\(')/g, '$1$2$3'));
}
