/**
 * Rules for what a core may not use (ARCHITECTURE.md). A core decides only from its events, so that a simulator
 * can replay it from a seed. This is a plugin for Oxlint; .oxlintrc.json says to which files it applies.
 */
import { isBuiltin } from 'node:module';

const why = 'A core is pure: time, randomness, disk and network reach it as events. Move this to a driver in node/.';

const globals = [
  'setTimeout',
  'setInterval',
  'setImmediate',
  'clearTimeout',
  'clearInterval',
  'clearImmediate',
  'queueMicrotask',
  'process',
  'Buffer',
  'global',
  'globalThis',
  'console',
  'performance',
  'crypto',
  'fetch',
  'require',
  'Promise',
  'WebSocket',
  'navigator',
  'structuredClone',
  'AbortController',
  'AbortSignal',
  'EventTarget',
  'WeakRef',
  'FinalizationRegistry',
];

const refuse = (context, node, what) => context.report({ node, message: `${what} is not allowed here. ${why}` });

/** A rule that refuses what its selectors match. Each selector has the name of what it matches. */
const refusing = (selectors) => ({
  create: (context) =>
    Object.fromEntries(Object.entries(selectors).map(([each, what]) => [each, (node) => refuse(context, node, what)])),
});

export default {
  meta: { name: 'core' },
  rules: {
    'no-restricted-imports': {
      create: (context) => ({
        'ImportDeclaration, ExportAllDeclaration, ExportNamedDeclaration[source]'({ source }) {
          if (source.value.startsWith('node:') || isBuiltin(source.value)) refuse(context, source, source.value);
          else if (/\/node(\/|$)/.test(source.value))
            context.report({
              node: source,
              message: 'A core never reaches into a driver. Imports point from node/ to core/.',
            });
        },
      }),
    },
    'no-restricted-globals': {
      create: (context) => ({
        Program() {
          const { through, variables } = context.sourceCode.scopeManager.globalScope;
          for (const { identifier } of [...through, ...variables.flatMap(({ references }) => references)])
            if (globals.includes(identifier.name) && identifier.parent.type !== 'TSTypeReference')
              refuse(context, identifier, identifier.name);
        },
      }),
    },
    'no-restricted-properties': refusing({
      "MemberExpression[object.name='Date'][property.name='now']": 'Date.now',
      "MemberExpression[object.name='Math'][property.name='random']": 'Math.random',
      "VariableDeclarator[init.name='Date'] > ObjectPattern > [key.name='now']": 'Date.now',
      "VariableDeclarator[init.name='Math'] > ObjectPattern > [key.name='random']": 'Math.random',
    }),
    'no-restricted-syntax': refusing({
      ':function[async=true]': 'An async function',
      AwaitExpression: 'await',
      'ForOfStatement[await=true]': 'for await',
      ImportExpression: 'A dynamic import',
      "NewExpression[callee.name='Date'][arguments.length=0]": 'The current date',
      "CallExpression[callee.name='Date']": 'The current date',
    }),
  },
};
