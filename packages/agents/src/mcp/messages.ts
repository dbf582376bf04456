/** What both transports do with a JSON-RPC message before the SDK reads it. */
import { parseKeepingIntegers } from '@engram/common/exact-json';

/** The codes of JSON-RPC for a text that is not JSON, and for JSON that is no acceptable request. */
export const rpcErrorCodes = { parseError: -32_700, invalidRequest: -32_600 } as const;

/** A batch could ask for a hundred large results at once, and no bound on a single response would hold. */
export const noBatches = {
  message: 'batches of JSON-RPC messages are not supported',
  hint: 'Send each message in a request of its own. The protocol has had no batches since 2025-06-18.',
} as const;

/**
 * The message, with the `arguments` of a tool call as an object. Clients also send `null`, `""` or `[]` for none, and
 * the JSON string that the model wrote. Anything else is left for the SDK to refuse.
 *
 * @param parse Reads that string.
 */
export async function withObjectArguments(
  message: unknown,
  parse: (json: string) => unknown = parseKeepingIntegers,
): Promise<unknown> {
  const { method, params } = Object(message) as { method?: unknown; params?: { arguments?: unknown } | null };
  let given = params?.arguments;
  if (method !== 'tools/call' || given === undefined) return message;
  try {
    if (typeof given === 'string') given = given.trim() === '' ? null : await parse(given);
  } catch {
    return message;
  }
  const isNone = given === null || (Array.isArray(given) && given.length === 0);
  return { ...(message as object), params: { ...params, arguments: isNone ? {} : given } };
}
