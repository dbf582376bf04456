import type { Command } from 'commander';

/** Declares the subcommand that runs when none is named. The help of its parent shows its options, which the parent takes. */
export function defaultCommand(parent: Command, name: string): Command {
  const command = parent.command(name, { isDefault: true });
  parent.addHelpText('after', () => {
    const options = /^Options:\n([\s\S]*?)\n +-h, --help/m.exec(command.helpInformation())?.[1] ?? '';
    return `\nWithout a command it runs \`${name}\`, with these options:\n${options}`;
  });
  return command;
}
