module driver

go 1.21

require loquet v0.0.0

replace loquet => ../../../../../client/go
