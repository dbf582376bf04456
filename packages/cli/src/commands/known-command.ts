import { nearest } from '@engram/kernel/internal/core';
import type { Command } from 'commander';
import { UsageError } from '@engram/common/usage-error';

/** Command names of other databases, with the equivalent here. */
const known: Readonly<Record<string, string>> = {
  snapshot: 'engram backup create',
  'wal-backup': 'engram backup sync',
  'wal-replay': 'engram restore --to MOMENT',
  'finalize-upgrade': 'engram upgrade finalize',
  delete: 'engram forget',
  get: 'engram list',
  search: 'engram recall',
  nodes: 'engram members',
  health: 'engram status',
};

/**
 * Checks the command name before the parser runs. The parser would show the general help for `engram backup --help`,
 * because it handles `--help` first.
 *
 * @throws UsageError for an unknown command, with the most similar one as a hint.
 */
export function requireKnownCommand(program: Command, argv: readonly string[]): void {
  let command = program;
  for (const word of argv) {
    if (['help', '--help', '-h'].includes(word)) continue;
    // The remaining words are arguments or options, which the parser checks.
    if (command.commands.length === 0 || word.startsWith('-')) return;
    const next = command.commands.find((one) => one.name() === word);
    if (next === undefined) throw unknownCommand(program, command, word);
    command = next;
  }
}

function unknownCommand(program: Command, within: Command, word: string): UsageError {
  const path = within === program ? 'engram' : `engram ${within.name()}`;
  const meant = within === program ? (known[word] ?? commandBelow(program, word)) : undefined;
  const names = within.commands.map((one) => one.name());
  const beginning = names.filter((name) => word.length >= 3 && name.startsWith(word));
  const near = beginning.length === 1 ? beginning[0] : nearest(word, names);
  const suggestion = meant ?? (near === undefined ? undefined : `${path} ${near}`);
  const list = `\`${path} --help\` lists the commands there are.`;
  return new UsageError(
    `unknown command '${word}'`,
    suggestion === undefined ? list : `Did you mean \`${suggestion}\`? ${list}`,
  );
}

/** Suggests a subcommand: `engram cluster drain` for `engram drain`. */
function commandBelow(program: Command, word: string): string | undefined {
  const group = program.commands.find(({ commands }) => commands.some((one) => one.name() === word));
  return group && `engram ${group.name()} ${word}`;
}
