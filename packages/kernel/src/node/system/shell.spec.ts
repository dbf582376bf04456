import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { quoteCommand } from './shell.js';

test('the shell of this machine passes every word unchanged', () => {
  const words = ['a b', "it's", '"q"', '$HOME', '%PATH%', '100%', 'a&b|c^d', 'C:\\x y\\', '~', '*', '', 'ü;#', '=x'];
  const windows = process.platform === 'win32';
  const print = [process.execPath, '-p', 'JSON.stringify(process.argv.slice(1))', ...words];
  const printed = execFileSync(quoteCommand(print, windows ? 'cmd' : 'sh'), { shell: true, encoding: 'utf8' });
  expect(JSON.parse(printed)).toEqual(words);
});

test('PowerShell gets the call operator before a quoted program, and no word that it would evaluate', () => {
  expect(quoteCommand(['C:\\Program Files\\node.exe', "O'Neil’s", '@engram/server', '--url', '$x'], 'powershell')).toBe(
    "& 'C:\\Program Files\\node.exe' 'O''Neil’’s' '@engram/server' --url '$x'",
  );
  expect(quoteCommand(['engram', 'start'], 'powershell')).toBe('engram start');
});

test('cmd expands no variable, and a backslash does not escape the closing quote', () => {
  expect(quoteCommand(['C:\\a b\\n.exe', 'C:\\x y\\', '%A%', 'say "hi"'], 'cmd')).toBe(
    '"C:\\a b\\n.exe" "C:\\x y\\\\" ""^%"A"^%"" "say ""hi"""',
  );
  expect(() => quoteCommand(['a\nb'], 'cmd')).toThrow('line break');
});
