#!/usr/bin/env node
// The command kubectl-etcdlike. The launcher of `etcdlike` finds a recent Node and the program for it too.

import "./bin.mjs?kubectl";
