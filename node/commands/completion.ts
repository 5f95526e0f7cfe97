// Writes the scripts by which shells complete the command line: `etcdlike completion bash|zsh|fish|powershell`. Each
// script holds, for every command, the words that may follow.

import { flagGroups } from "../config/flags.ts";
import { archiveFlags, undoFlags } from "./archive-flags.ts";
import { consoleFlags } from "./console-flags.ts";
import { hashFlags, restoreFlags, statusFlags } from "./snapshot-flags.ts";
import { topFlags, usageFlags } from "./usage-flags.ts";

export const shells = ["bash", "zsh", "fish", "powershell"] as const;
export type Shell = (typeof shells)[number];

const named = (flags: object): readonly string[] => Object.keys(flags).map((name) => `--${name}`);

/** The words after a command, by the words of that command. The empty one starts a member. */
const followers: Readonly<Record<string, readonly string[]>> = {
  "": [
    ...[
      "archive",
      "check-peers",
      "completion",
      "console",
      "defrag",
      "export-datadir",
      "hashkv",
      "inspect",
      "snapshot",
      "top",
      "undo",
      "usage",
      "version",
    ],
    ...flagGroups
      .filter(([title]) => title !== "Ignored flags" && title !== "Deprecated aliases")
      .flatMap(([, specs]) => specs.map(({ name }) => `--${name}`)),
    ...["--help", "--version"],
  ],
  archive: Object.keys(archiveFlags).sort(),
  ...Object.fromEntries(
    Object.entries(archiveFlags).map(([word, flags]) => [`archive ${word}`, named(flags)]),
  ),
  "check-peers": [
    ...["--advertise-url", "--auto-tls", "--cert-file", "--key-file"],
    ...["--listen-url", "--timeout-seconds", "--trusted-ca-file"],
  ],
  completion: shells,
  console: named(consoleFlags),
  defrag: ["--data-dir"],
  "export-datadir": ["--data-dir", "--out", "--wal-dir"],
  hashkv: named(hashFlags),
  inspect: ["--result-file", "--wal-dir"],
  snapshot: ["bootstrap", "delete", "fetch", "list", "restore", "salvage", "status", "upload", "verify"],
  "snapshot restore": named(restoreFlags),
  "snapshot status": named(statusFlags),
  top: named(topFlags),
  undo: named(undoFlags),
  usage: named(usageFlags),
  version: [],
};

export function completionScript(shell: Shell): string {
  const cases = Object.entries(followers).map(([command, words]) => [command, words.join(" ")] as const);
  switch (shell) {
    case "bash":
      return `# Completes the command line of etcdlike in bash.
_etcdlike() {
  local command="" words="" word
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    [[ $word == -* ]] && break
    command="\${command:+$command }$word"
  done
${shellCases(cases, "words")}
  COMPREPLY=($(compgen -W "$words" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _etcdlike etcdlike`;
    case "zsh":
      return `#compdef etcdlike
# Completes the command line of etcdlike in zsh.
_etcdlike() {
  local command="" candidates="" word
  for word in "\${(@)words[2,CURRENT-1]}"; do
    [[ $word == -* ]] && break
    command="\${command:+$command }$word"
  done
${shellCases(cases, "candidates")}
  compadd -- \${=candidates}
  _files
}
if [[ "\${funcstack[1]}" == _etcdlike ]]; then _etcdlike "$@"; else compdef _etcdlike etcdlike; fi`;
    case "fish":
      return [
        "# Completes the command line of etcdlike in fish.",
        "function __etcdlike_follows",
        "  set -l command",
        "  for word in (commandline -opc)[2..]",
        "    string match -q -- '-*' $word; and break",
        "    set -a command $word",
        "  end",
        '  test "$command" = "$argv[1]"',
        "end",
        ...cases
          .filter(([, words]) => words !== "")
          .map(
            ([command, words]) => `complete -c etcdlike -n "__etcdlike_follows '${command}'" -a "${words}"`,
          ),
      ].join("\n");
    case "powershell":
      return `# Completes the command line of etcdlike in PowerShell.
Register-ArgumentCompleter -Native -CommandName etcdlike -ScriptBlock {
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
