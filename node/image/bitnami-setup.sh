#!/bin/sh
# Stands at the path of Bitnami's setup.sh. The member checks its settings and creates root when it starts.
exit 0
