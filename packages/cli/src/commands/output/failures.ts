import { EngramError } from '@engram/kernel';
import { describeValue } from '@engram/kernel/internal/core';
import { CommanderError } from 'commander';
import { exitCodes, harmless, Interrupted, jsonText, OutputLost, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import { hintForPeople } from './hints.js';

/**
 * Prints an error and returns the exit code. Expected errors are printed as a message with a hint. Only a bug in
 * engram prints a stack trace.
 */
export function reportFailure(cli: Cli, error: unknown, asJson: boolean): number {
  if (error instanceof CommanderError) return reportParsing(cli, error);
  if (error instanceof EngramError) {
    if (asJson)
      print(
        cli.stderr,
        jsonText({
          error: {
            code: error.code,
            message: error.message,
            hint: error.hint,
            retryable: error.retryable,
            ...wireDetails(error),
          },
        }),
      );
    else print(cli.stderr, harmless(`error: ${error.message}\n${hintLines(error)}`));
    return isMiscall(error) ? exitCodes.usage : exitCodes.failed;
  }
  // A reader has seen enough. The program reports any other cause when the command has ended.
  if (error instanceof OutputLost) return exitCodes.ok;
  if (error instanceof Interrupted) {
    print(cli.stderr, 'interrupted');
    return exitCodes.interrupted;
  }
  if (isSystemError(error)) {
    print(cli.stderr, `error: ${describeSystemError(error)}`);
    return exitCodes.failed;
  }
  print(
    cli.stderr,
    `error: a bug in engram, please report it:\n${error instanceof Error ? error.stack : describeValue(error)}`,
  );
  return exitCodes.failed;
}

/** Whether the command was called incorrectly, according to the parser or the node. A repetition would fail again. */
function isMiscall({ code }: EngramError): boolean {
  return code === 'invalid_argument' || code === 'invalid_options';
}

function reportParsing(cli: Cli, error: CommanderError): number {
  // The parser has already printed the help or the version.
  if (error.exitCode === 0) return exitCodes.ok;
  if (error.code === 'commander.help') return exitCodes.usage;
  const dashed = error.code === 'commander.unknownOption' ? ' Text that begins with a dash must come after `--`.' : '';
  print(
    cli.stderr,
    `${error.message.trimEnd()}\nhint: \`engram --help\` lists the commands, \`engram COMMAND --help\` their options.${dashed}`,
  );
  return exitCodes.usage;
}

function hintLines(error: EngramError): string {
  const requestId = error.details['requestId'];
  return `hint: ${hintForPeople(error)}${typeof requestId === 'string' ? `\n      (request id ${requestId})` : ''}`;
}

function wireDetails({ details }: EngramError): Record<string, unknown> {
  const { requestId, retryAfterMs, problems } = details;
  return {
    ...(requestId === undefined ? {} : { request_id: requestId }),
    ...(retryAfterMs === undefined ? {} : { retry_after_ms: retryAfterMs }),
    ...(problems === undefined ? {} : { problems }),
  };
}

function isSystemError(error: unknown): error is NodeJS.ErrnoException {
  return (
    error instanceof Error &&
    typeof (error as NodeJS.ErrnoException).code === 'string' &&
    typeof (error as NodeJS.ErrnoException).syscall === 'string'
  );
}

function describeSystemError({ code, path, message }: NodeJS.ErrnoException): string {
  const what: Readonly<Record<string, string>> = {
    ENOENT: 'does not exist',
    EACCES: 'may not be accessed by this user',
    EPERM: 'may not be accessed by this user',
    EISDIR: 'is a directory, not a file',
    ENOTDIR: 'has a parent that is not a directory',
    ENOSPC: 'cannot be written: the disk is full',
    EROFS: 'cannot be written: the disk is read-only',
  };
  const words = what[code ?? ''];
  return path !== undefined && words !== undefined ? `${path} ${words}` : message;
}
