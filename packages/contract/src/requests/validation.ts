import { EngramError } from '@engram/kernel';
import { nearest, describeValue, textStart } from '@engram/kernel/internal/core';
import { Ajv, type ErrorObject, type Options, type ValidateFunction } from 'ajv';

/** The name of each part of a request in messages. */
const partNames: Readonly<Record<string, string>> = {
  body: 'body',
  querystring: 'query',
  params: 'path',
  headers: 'headers',
};

const common: Options = {
  // One error is enough to act on. Continuing would make a large invalid body cost more than a valid one.
  allErrors: false,
  removeAdditional: false,
  useDefaults: false,
  // Keeps the invalid value and its schema with each error. It costs nothing without an error.
  verbose: true,
  strict: true,
  strictTypes: false,
  // A test checks the OpenAPI document that is built from these schemas.
  validateSchema: false,
  // `parseTimestamp` checks times, with a better message.
  formats: { 'date-time': true },
};

/**
 * Keywords that only document the schema. The parsers of ids and the engine check these rules, with better messages.
 */
const saidBetter = ['pattern', 'not'] as const;

/** Validates a part of a request. After a failure, `errors` contains the reason until the next call. */
export interface Validate {
  (data: unknown): boolean;
  errors?: ErrorObject[] | null;
}

export interface RequestValidators {
  /** The validator for one part of a request. */
  validate(schema: object, httpPart: string | undefined): Validate;
}

/**
 * Compiling a schema takes a noticeable part of the start-up time, so each one is compiled at its first request, and
 * equal schemas only once. Values in a JSON body have types, so they are not coerced. Queries, paths and headers are
 * text, so they are.
 */
export function requestValidators(sharedSchemas: Iterable<object>): RequestValidators {
  const strict = new Ajv(common);
  // Coercion turns `1e400` into infinity after the type check. Without strict numbers, the bounds still reject it.
  const coercing = new Ajv({ ...common, coerceTypes: 'array', strictNumbers: false });
  for (const ajv of [strict, coercing])
    for (const keyword of saidBetter) ajv.removeKeyword(keyword).addKeyword(keyword);
  for (const schema of sharedSchemas) strict.addSchema(schema);
  const [compileStrict, compileCoercing] = [compilerOf(strict), compilerOf(coercing)];
  return {
    validate(schema, httpPart) {
      let compiled: ValidateFunction | undefined;
      const validate: Validate = (data) => {
        compiled ??= (httpPart === 'body' ? compileStrict : compileCoercing)(schema);
        const isValid = compiled(data);
        validate.errors = compiled.errors ?? null;
        return isValid;
      };
      return validate;
    },
  };
}

/** Ajv recognizes a schema by its identity, but each server builds the schemas of its routes anew. */
function compilerOf(ajv: Ajv): (schema: object) => ValidateFunction {
  const compiled = new Map<string, ValidateFunction>();
  return (schema) => {
    const text = JSON.stringify(schema);
    if (!compiled.has(text)) compiled.set(text, ajv.compile(schema));
    return compiled.get(text)!;
  };
}

/** Converts the first validation error to an EngramError that names the position, the rule and the value. */
export function validationError(errors: readonly Partial<ErrorObject>[] | null | undefined, part: string): EngramError {
  const where = partNames[part] ?? part;
  // For a failed `anyOf`, the last error describes the choice and the earlier ones its alternatives.
  const error = errors?.at(-1) ?? {};
  const { keyword, params = {}, data, parentSchema } = error as ErrorObject;
  const path = error.instancePath ?? '';
  // The framework passes null for a missing body.
  const found = where === 'body' && path === '' && data === null ? 'nothing' : typeName(data);
  const at =
    path === ''
      ? `the ${where}`
      : where === 'body'
        ? `the body at ${shortPath(path)}`
        : `${where} field ${shortPath(path.slice(1))}`;
  const details = { part: where, pointer: shortPath(path) };
  const fail = (complaint: string): EngramError =>
    new EngramError('invalid_argument', `${at} ${complaint}`, { details, hint: hintFor(path, where) });

  switch (keyword) {
    case 'additionalProperties': {
      const field = String((params as { additionalProperty?: unknown }).additionalProperty);
      return unknownField(
        at,
        field,
        Object.keys((parentSchema as { properties?: object } | undefined)?.properties ?? {}),
        details,
      );
    }
    case 'required':
      return fail(`needs the field ${describeValue((params as { missingProperty: string }).missingProperty)}`);
    case 'type':
      return fail(`must be ${typeText((params as { type: string | string[] }).type)}; got ${found}`);
    case 'enum':
      return fail(`must be one of ${(params as { allowedValues: unknown[] }).allowedValues.join(', ')}; got ${found}`);
    case 'anyOf':
      return fail(
        `must be ${(parentSchema as { description?: string }).description ?? 'one of the documented forms'}; got ${found}`,
      );
    case 'minimum':
    case 'maximum': {
      const { minimum, maximum } = (parentSchema ?? {}) as { minimum?: number; maximum?: number };
      return fail(`must be from ${minimum ?? '-∞'} to ${maximum ?? '∞'}; got ${found}`);
    }
    case 'minProperties':
      return fail(
        `is empty; give at least one of ${Object.keys((parentSchema as { properties?: object } | undefined)?.properties ?? {}).join(', ')}`,
      );
    case 'minLength':
      return fail('must not be empty');
    case 'minItems':
      return fail(`must have at least ${(params as { limit: number }).limit} item`);
    case 'maxItems':
      return fail(
        `has ${Array.isArray(data) ? data.length : 'too many'} items; at most ${(params as { limit: number }).limit} are possible`,
      );
    default:
      return fail(error.message ?? 'is not as documented');
  }
}

function unknownField(
  at: string,
  field: string,
  known: readonly string[],
  details: Record<string, unknown>,
): EngramError {
  const meant = nearest(field.slice(0, 128), known);
  const hint = meant === undefined ? `Remove it. Known here: ${known.join(', ') || 'none'}.` : `Did you mean ${meant}?`;
  return new EngramError('unknown_field', `${at} has the unknown field ${describeValue(field)}`, {
    hint,
    details: { ...details, field: textStart(field, 128) },
  });
}

function hintFor(path: string, where: string): string {
  const what = path === '' ? `the ${where}` : shortPath(path);
  return `Correct ${what} and send the request again; /docs describes every field.`;
}

function typeText(type: string | string[]): string {
  const names: Readonly<Record<string, string>> = {
    string: 'a string',
    number: 'a number',
    integer: 'a whole number',
    boolean: 'true or false',
    array: 'an array',
    object: 'an object',
    null: 'null',
  };
  return [type]
    .flat()
    .map((name) => names[name] ?? name)
    .join(' or ');
}

/** Describes a value briefly. The text is short enough for an answer and does not walk deep nesting. */
function typeName(data: unknown): string {
  if (data === undefined) return 'nothing';
  return typeof data === 'string'
    ? `the string ${describeValue(data)}`
    : typeof data === 'number'
      ? `the number ${data}`
      : describeValue(data);
}

/** The path contains keys of the client, so it may be as long as the body. */
function shortPath(path: string): string {
  const cut = path.length > 120 ? `${path.slice(0, 117)}…` : path;
  return cut.replace(/[^\x20-\x7e…]/g, '?');
}
