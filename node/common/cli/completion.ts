// Generates shell completion scripts. Each script lists, for every command, the words that may follow it.

import { listedFlags } from "./flags.ts";
import { type Program, subcommandsOf } from "./program.ts";

export const shells = ["bash", "zsh", "fish", "powershell"] as const;
export type Shell = (typeof shells)[number];

/** Returns the completion script. `extra` lists extra completions by command name, where "" is the program itself. */
export async function completionScript(
  program: Program,
  shell: Shell,
  extra: Readonly<Record<string, readonly string[]>>,
): Promise<string> {
  const { name, commands } = program;
  const topics = ["", ...new Set([...subcommandsOf(program, ""), ...Object.keys(commands)])];
  const entries = topics.map(async (topic) => {
    const flags = listedFlags((await commands[topic]?.())?.flags ?? {}).map(([flag]) => `--${flag}`);
    return [topic, [...subcommandsOf(program, topic), ...flags, ...(extra[topic] ?? [])].join(" ")] as const;
  });
  const cases = await Promise.all(entries);
  switch (shell) {
    case "bash":
      return `# Completes the command line of ${name} in bash.
_${name}() {
  local command="" words="" word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ $word == -* ]] && break
    command="\${command:+$command }$word"
  done
${shellCases(cases, "words")}
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _${name} ${name}`;
    case "zsh":
      return `#compdef ${name}
# Completes the command line of ${name} in zsh.
_${name}() {
  local command="" candidates="" word
  for word in "\${(@)words[2,CURRENT-1]}"; do
    [[ $word == -* ]] && break
    command="\${command:+$command }$word"
  done
${shellCases(cases, "candidates")}
  compadd -- \${=candidates}
  _files
}
if [[ "\${funcstack[1]}" == _${name} ]]; then _${name} "$@"; else compdef _${name} ${name}; fi`;
    case "fish":
      return [
        `# Completes the command line of ${name} in fish.`,
        `function __${name}_follows`,
        "  set -l command",
        "  for word in (commandline -opc)[2..]",
        "    string match -q -- '-*' $word; and break",
        "    set -a command $word",
        "  end",
        '  test "$command" = "$argv[1]"',
        "end",
        ...cases
          .filter(([, words]) => words !== "")
          .map(([command, words]) => `complete -c ${name} -n "__${name}_follows '${command}'" -a "${words}"`),
      ].join("\n");
    case "powershell":
      return `# Completes the command line of ${name} in PowerShell.
Register-ArgumentCompleter -Native -CommandName ${name} -ScriptBlock {
  param($wordToComplete, $commandAst, $cursorPosition)
  $followers = @{
${cases.map(([command, words]) => `    '${command}' = '${words}'`).join("\n")}
  }
  $command = @()
  foreach ($element in $commandAst.CommandElements | Select-Object -Skip 1) {
    if ("$element" -like '-*' -or $element.Extent.EndOffset -ge $cursorPosition) { break }
    $command += "$element"
  }
  "$($followers["$command"])".Split(' ') | Where-Object { $_ -and $_ -like "$wordToComplete*" }
}`;
  }
}

function shellCases(cases: readonly (readonly [string, string])[], variable: string): string {
  const lines = cases.map(([command, words]) => `    "${command}") ${variable}="${words}" ;;`);
  return ['  case "$command" in', ...lines, "  esac"].join("\n");
}
