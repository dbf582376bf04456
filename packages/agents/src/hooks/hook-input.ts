/** What a client sends to a hook on standard input. */
import type { Terminal } from '@engram/terminal';

export interface HookInput {
  readonly prompt?: string | undefined;
  readonly cwd?: string | undefined;
  readonly conversation?: string | undefined;
  readonly transcript?: string | undefined;
}

const bytesMax = 4 * 1_048_576;

/** Input that is no JSON object is a prompt. */
export async function readHookInput({ stdin }: Terminal): Promise<HookInput> {
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of stdin) if ((bytes += piece.length) <= bytesMax) pieces.push(Buffer.from(piece));
  // PowerShell may put a byte order mark in front.
  const input = Buffer.concat(pieces).toString().trim();
  if (!input.startsWith('{')) return { prompt: input };
  try {
    const fields = JSON.parse(input) as Record<string, unknown>;
    const text = (...names: readonly string[]) =>
      names.map((name) => fields[name]).find((value): value is string => typeof value === 'string' && value !== '');
    return {
      prompt: text('prompt'),
      cwd: text('cwd'),
      conversation: text('session_id', 'sessionId'),
      transcript: text('transcript_path'),
    };
  } catch {
    return {};
  }
}
