import { EngramError } from '../../errors.js';

/** A shell that reads a command line. `sh` stands for every POSIX shell, Git Bash included. */
export type Shell = 'sh' | 'powershell' | 'cmd';

/** The shell for which to print a command that a user copies. PowerShell reads the quotes of `cmd` around plain arguments too. */
export function localShell(): Shell {
  return process.platform === 'win32' ? 'cmd' : 'sh';
}

/**
 * Returns the line that makes `shell` start the program `words[0]` with the other words as its arguments. Windows
 * PowerShell 5 drops empty arguments and double quotes when it starts a program; no Windows path has either.
 *
 * @throws EngramError `invalid_argument` for a line break in a word for `cmd`, which cannot quote one.
 */
export function quoteCommand(words: readonly string[], shell: Shell): string {
  const line = words.map(quoters[shell]).join(' ');
  // PowerShell reads a line that starts with a string as an expression.
  return shell === 'powershell' && line.startsWith("'") ? `& ${line}` : line;
}

const quoters: Record<Shell, (word: string, index: number) => string> = {
  sh(word, index) {
    const assignment = index === 0 && word.includes('=');
    return /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) && !assignment ? word : `'${word.replaceAll("'", `'\\''`)}'`;
  },
  // PowerShell also ends a string at a typographic quote.
  powershell: (word) => (/^-{0,2}[a-z][\w-]*$/i.test(word) ? word : `'${word.replace(/['\u2018-\u201b]/g, '$&$&')}'`),
  cmd(word) {
    if (/[\r\n]/.test(word)) throw new EngramError('invalid_argument', 'cmd cannot pass a line break to a program.');
    if (/^[\w@+:./\\-]+$/.test(word)) return word;
    // cmd expands %NAME% inside quotes, so a percent sign is escaped outside them. The program reads backslashes
    // before a quote as escapes, so they are doubled.
    const quoted = (part: string): string => `"${part.replace(/(\\*)("|$)/g, '$1$1$2$2')}"`;
    return word.split('%').map(quoted).join('^%');
  },
};
