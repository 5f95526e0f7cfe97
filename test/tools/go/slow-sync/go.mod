module slow-sync

go 1.26.0
