/** The schemas of a tool. A node makes many servers, so they are built, compiled and converted once for all servers. */
import type { StandardSchemaWithJSON } from '@modelcontextprotocol/server';
import type { z } from 'zod';
import { text, toolArguments } from './tool-arguments.js';

type Shape = Record<string, z.ZodType>;

const spaceArgument = (isLocked: boolean) =>
  text()
    .optional()
    .describe(isLocked ? 'Leave it out' : 'Default: the usual space');

type Arguments<Inputs extends Shape> = z.infer<z.ZodObject<Inputs>> & { readonly space?: string | undefined };

interface Schemas<Inputs extends Shape> {
  readonly inputSchema: StandardSchemaWithJSON<unknown, Arguments<Inputs>>;
  readonly outputSchema: StandardSchemaWithJSON;
}

/** Adds the argument `space`, whose description depends on whether the connection is locked to one. */
export function toolSchemas<Inputs extends Shape>(
  inputs: Inputs,
  output: z.ZodType,
): (isLocked: boolean) => Schemas<Inputs> {
  const made = new Map<boolean, Schemas<Inputs>>();
  const make = (isLocked: boolean): Schemas<Inputs> => {
    const input = toolArguments({ ...inputs, space: spaceArgument(isLocked) }) as z.ZodType<Arguments<Inputs>>;
    return { inputSchema: convertedOnce(input), outputSchema: convertedOnce(output) };
  };
  return (isLocked) => made.getOrInsertComputed(isLocked, make);
}

function convertedOnce<Value>(schema: z.ZodType<Value>): StandardSchemaWithJSON<unknown, Value> {
  const standard = schema['~standard'];
  const converted = new Map<string, Record<string, unknown>>();
  const convert = (side: 'input' | 'output') => (options: { readonly target: string }) =>
    converted.getOrInsertComputed(`${side} ${options.target}`, () => standard.jsonSchema[side](options));
  return { '~standard': { ...standard, jsonSchema: { input: convert('input'), output: convert('output') } } };
}
